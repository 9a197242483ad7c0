# The containers and folders of Passwork's Docker build. The variables are in .env.
x-common: &common
  restart: unless-stopped
  pull_policy: never
  extra_hosts: ["pw1.site.test:${pw1}", "pw2.site.test:${pw2}", "pw3.site.test:${pw3}", "pw4.site.test:${pw4}"]

services:
  nginx:
    <<: *common
    container_name: passwork_nginx
    image: passwork/nginx
    command: [nginx, -g, "daemon off;"]
    stop_signal: SIGQUIT
    ports: ["8443:443"]
    depends_on: [php]
    volumes:
      - ./conf/nginx:/etc/nginx/sites-enabled
      - ./conf/ssl:/server/ssl
      - ./www/latest:/server/www
      - ./log/nginx:/var/log/nginx
  php:
    <<: *common
    container_name: passwork_php
    hostname: ${machine}
    image: passwork/php
    command: [php-fpm8.4, -F, -y, /server/php/fpm.conf]
    stop_signal: SIGQUIT
    volumes: &php-volumes
      - ./conf/php:/server/php
      - ./conf/cron:/etc/cron.d
      - ./www/latest:/server/www
      - ./conf/keys:/server/www/init
      - ./log/app:/server/www/files/logs
  cron:
    <<: *common
    container_name: passwork_cron
    image: passwork/php
    command: [cron, -f]
    stop_signal: SIGKILL
    volumes: *php-volumes
  db:
    <<: *common
    container_name: passwork_mongodb
    image: passwork/psmdb
    user: mongodb
    command: [mongod, --config, /server/mongo/mongod.conf]
    ports: ["27017:27017"]
    volumes:
      - ./conf/mongo:/server/mongo
      - ./data/mongo:/data/db
      - /opt/mongodb:/opt/mongodb:ro
