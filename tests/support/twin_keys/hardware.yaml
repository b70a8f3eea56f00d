# The keys that need certain hardware, kernels or file systems. These containers are compared even if they cannot start.
# If Docker refuses to create one, it must do so for both programs.
name: shop
x-raftyard: {docker_networks: true}

x-idle: &idle {image: "busybox:1", command: sleep 1d, stop_signal: SIGKILL, network_mode: none}

services:
  all-gpus: {<<: *idle, gpus: all}
  some-gpus:
    <<: *idle
    gpus: [{driver: nvidia, device_ids: ["0"], capabilities: [video], options: {mode: fast}}]
    deploy:
      resources:
        reservations:
          devices: [{driver: nvidia, device_ids: ["1"], capabilities: [gpu, compute], options: {mode: slow}}]
  real-time: {<<: *idle, cpu_rt_period: 100000, cpu_rt_runtime: 1000}
  privileged: {<<: *idle, privileged: true}
  quota: {<<: *idle, storage_opt: {size: 1G}}
  weighted:
    <<: *idle
    blkio_config: {weight: 300, weight_device: [{path: "${DISK}", weight: 200}]}
