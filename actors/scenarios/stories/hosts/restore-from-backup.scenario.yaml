scenario: a volume is restored after its host is lost
version: 1
about: >
  The volume of a database is backed up to a remote repository. Five seconds later, its host is lost with all data.
  The database waits, instead of starting with an empty volume. Then the backup is restored on another host,
  and only the writes since the backup are missing.
cluster: {hosts: 3}
always: [raft, containers-run-once]
steps:
  - deploy:
      stack: shop
      services:
        db: {image: mariadb, volumes: ['data:/var/lib/mysql']}
      volumes:
        data: {x-raftyard: {backup: {to: 'sftp:backups.example.com:/shop', password: sesame}}}
    within: 1m
  - expect: service('shop_db').on['node_0'] == 1
  - backup: shop_data
    within: 1m
  - wait: 5s
  - lose: node_0
  - eventually: "'volume-away' in status.problems"
    within: 30s
  - expect: not served('shop_db')
  - restore: {volume: shop_data, 'on': node_1}
    within: 1m
  - eventually: served('shop_db')
    within: 30s
  - expect: lost('shop_data') > 0 and lost('shop_data') < 10
