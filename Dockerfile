# Raftyard in a container:
#   docker build -t raftyard .
#   export TOKEN=$(openssl rand -base64 24)
#   docker run --rm -p 127.0.0.1:8000-8005:8000-8005 -e TOKEN -e PLAIN_HTTP=1 raftyard
# Docker can only forward ports that do not listen on the container's own loopback interface, hence 0.0.0.0. Raftyard then
# requires a TOKEN, which every request sends as `Authorization: Bearer TOKEN`. To Raftyard, this machine is another one, which
# has to use HTTPS without PLAIN_HTTP=1. Omit that if you publish the ports to other machines.
FROM python:3.15-slim

RUN useradd --create-home raftyard
WORKDIR /home/raftyard
COPY --chown=raftyard . source
RUN pip install --no-cache-dir ./source && rm -r source

USER raftyard
ENV DEFAULT_HOST=0.0.0.0 PYTHONUNBUFFERED=1
# The server, and the five nodes of cluster 0.
EXPOSE 8000-8005
# As process 1, it receives SIGTERM itself and shuts down in order.
CMD ["raftyard", "serve"]
