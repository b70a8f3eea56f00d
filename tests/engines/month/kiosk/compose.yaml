# Each order is written to four volumes, which have to agree after a power cut.
services:
  app:
    image: kiosk:1
    restart: always
    environment: {NODE: "{{.Node.ID}}"}
    volumes: [uploads:/uploads, sqlite:/sqlite]
    depends_on: [db, redis]
    x-raftyard: {domains: [kiosk.example.com]}

  db:
    image: mariadb:10.11
    restart: always
    environment: {MARIADB_DATABASE: kiosk, MARIADB_USER: kiosk, MARIADB_PASSWORD: not-a-real-password}
    volumes: [db:/var/lib/mysql]

  redis:
    image: redis:7
    restart: always
    command: redis-server --appendonly yes --appendfsync always
    volumes: [redis:/data]

volumes:
  uploads:
  sqlite:
  db:
  redis:
