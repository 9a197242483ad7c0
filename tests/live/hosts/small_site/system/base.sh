#!/bin/sh
# Completes the base of the machines; runs in it once.
set -eu

useradd --system mongodb
install -d -o mongodb -g mongodb /var/lib/mongodb /var/log/mongodb
mv /usr/local/bin/mongod /usr/bin/
a2enmod -q ssl proxy_fcgi setenvif
a2enconf -q php8.4-fpm
sed -i 's/^pm.max_children.*/pm.max_children = 20/' /etc/php/8.4/fpm/pool.d/www.conf
for unit in haproxy keepalived nginx apache2 php8.4-fpm docker containerd e2scrub_reap; do
    rm -f /etc/systemd/system/*.target.wants/"$unit".*
done
ln -s /dev/null /etc/systemd/system/console-getty.service
rm -rf /etc/systemd/system/timers.target.wants /etc/cron.daily/* /etc/ssh/ssh_host_* /var/cache/apt /var/lib/apt/lists

# The image of the containers is made from these packages, so that no registry is needed.
cd /usr/bin
set -- /usr/sbin/nginx /usr/sbin/php-fpm8.4 /usr/sbin/cron /usr/lib/php/2* /usr/lib/*/security \
    $(realpath --no-symlinks php sh cat df env id ls stat test)
libraries=$(find -L "$@" /opt/mongodb/bin -type f -exec ldd {} + 2>/dev/null | grep -o '\s/lib[^ ]*' | sort -u)
mkdir -p /image/usr/lib /image/usr/lib64 /image/run /image/var/log /image/var/lib/nginx
install -d -m 1777 /image/tmp
ln -s usr/bin usr/lib usr/lib64 /image/
ln -s /run /image/var/run
tar --create --dereference "$@" $libraries /etc/passwd /etc/group /etc/shadow /etc/nginx /etc/php /etc/pam.d \
    /etc/security /var/spool/cron /usr/share/zoneinfo/UTC | tar --extract --keep-directory-symlink --directory /image
cp -P /usr/bin/mongod /image/usr/bin/
tar --create --file /opt/image.tar --directory /image .
rm -r /image
