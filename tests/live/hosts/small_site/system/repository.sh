#!/bin/sh
# Installs version 1 of two packages, and offers version 2 in the only repository of this machine.
# The installation of `sample` logs its start and end, waits while /run/hold-update exists, and asks for a reboot.
# It also starts services in both usual ways, and logs their states afterwards.
set -eu

build() {
    mkdir -p "/srv/build/$1_$2/DEBIAN"
    printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: a sample\n' "$1" "$2" \
        >"/srv/build/$1_$2/DEBIAN/control"
    printf '#!/bin/sh -e\n%s\n' "$3" >"/srv/build/$1_$2/DEBIAN/postinst"
    chmod 755 "/srv/build/$1_$2/DEBIAN" "/srv/build/$1_$2/DEBIAN/postinst"
    dpkg-deb --build "/srv/build/$1_$2" "/srv/repository/$1_$2.deb"
}

mkdir -p /srv/repository
build sample 1 true
build sample 2 'echo began >>/var/log/sample; while [ -e /run/hold-update ]; do sleep 1; done
systemctl start mongod; invoke-rc.d apache2 start; systemctl is-active mongod apache2 >/var/log/sample-services || true
echo ended | tee -a /var/log/sample; touch /run/reboot-required'
build other 1 true
build other 2 true
cd /srv/repository
dpkg --install sample_1.deb other_1.deb
for file in *_2.deb; do
    dpkg-deb --field "$file"
    echo "Filename: ./$file"
    echo "Size: $(wc -c <"$file")"
    echo "SHA256: $(sha256sum "$file" | cut -d ' ' -f 1)"
    echo
done >Packages
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] copy:/srv/repository ./' >/etc/apt/sources.list
