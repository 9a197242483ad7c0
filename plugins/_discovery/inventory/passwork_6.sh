# Prints the folders that have Passwork 6.
for folder in /var/www /var/www/* /var/www/html/* /opt/* /srv/*; do
  [ -e "$folder/app/config/config.ini" ] || continue
  if [ -e "$folder/app/tools/run-scheduled-tasks.php" ] || grep -qs '^.mongo.' "$folder/app/config/config.ini"; then
    echo "$folder"
  fi
done
