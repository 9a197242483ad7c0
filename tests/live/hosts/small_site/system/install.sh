#!/bin/sh
# Installs a booted machine whose configuration files are in place. Arguments: the variant, and alice's password.
set -eu
export SYSTEMCTL_SKIP_SYSV=1
name=$(hostname)

uninstall() {
    for unit; do
        rm -rf "/lib/systemd/system/$unit".* "/etc/init.d/$unit" /usr/*bin/"$unit" "/etc/${unit:?}"
    done
}

useradd --create-home --shell /bin/bash --groups sudo alice
useradd --create-home --shell /bin/bash --groups docker bob
# The default hash costs nine times as much CPU time.
echo "alice:$2" | chpasswd --crypt-method SHA512
echo 'bob ALL=(ALL:ALL) NOPASSWD: ALL' >/etc/sudoers.d/bob
update-ca-certificates
[ "$name" != bastion ] || exit 0

if [ "$1" = docker ]; then
    uninstall nginx apache2 php8.4-fpm mongod
    cd /opt/passwork
    mkdir -p data/mongo log/nginx log/app/tasks www/070104/init www/070104/files/logs
    ln -s 070104 www/latest
    chown -R www-data: www conf/keys log/app
    chown -R mongodb: conf/mongo data/mongo
    chmod 400 conf/keys/encryption_key conf/mongo/mongod.key
    systemctl enable --now docker
    docker import /opt/image.tar passwork/php
    docker tag passwork/php passwork/nginx
    docker tag passwork/php passwork/psmdb
    docker compose up --detach
else
    uninstall nginx docker containerd
    mkdir -p /var/www/files/logs/tasks
    chown -R www-data: /var/www
    chmod 400 /var/www/init/encryption_key
    systemctl enable --now php8.4-fpm apache2
    if [ "$name" != pw4 ]; then
        chown mongodb: /etc/mongod.key
        systemctl enable --now mongod
    fi
fi

case $name in
pw1 | pw2) systemctl enable --now haproxy keepalived ;;
pw3) uninstall haproxy keepalived ;;
esac
