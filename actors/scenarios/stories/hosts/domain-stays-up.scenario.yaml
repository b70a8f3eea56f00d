scenario: a domain is served during an update and a reboot
version: 1
about: >
  A website has two replicas with a health check, which need three seconds to start. Every host serves its
  domain. The site is updated, and then one host is drained and rebooted. Visitors are served all the time.
cluster: {hosts: 3, start_times: {shop_web: 3s}}
always: [raft, containers-run-once]
steps:
  - deploy:
      stack: shop
      services:
        web:
          image: 'shop:1'
          healthcheck: {test: curl -f localhost, interval: 1s, start_period: 10s}
          deploy: {replicas: 2}
          x-raftyard: {domains: [shop.example.com]}
    within: 1m
  - eventually: served('shop.example.com')
  - never: not served('shop.example.com')
  - update: {shop_web: {image: 'shop:2'}}
    within: 1m
  - drain: node_1
    within: 1m
  - eventually: service('shop_web').running == 2
  - reboot: node_1
    for: 5s
  - wait: 10s
  - expect: service('shop_web').running == 2
