services:
  included: {image: "busybox:1", command: "sleep ${DAYS:-1}d", stop_signal: SIGKILL}
