# Prints name, version and state of each package. It follows find_manager.sh.
# shellcheck disable=SC2016,SC2154
if [ "$manager" = apt-get ]; then
  dpkg-query --show --showformat '${Package} ${Version} ${db:Status-Status}\n'
else
  rpm --query --all --queryformat '%{NAME} %|EPOCH?{%{EPOCH}:}|%{VERSION}-%{RELEASE} installed\n'
fi
