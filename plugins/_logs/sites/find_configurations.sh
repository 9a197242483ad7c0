# Prints `PROGRAM FILE` with the main file of each web server that runs, or the usual ones if this user sees no such
# process. Arguments: the usual files, each as `PROGRAM FILE`.
# shellcheck disable=SC2086 # lists are split into words on purpose
processes=$(grep -lsxE 'nginx|openresty|apache2|httpd' /proc/[0-9]*/comm | sed 's/comm$/cmdline/')
mains=$(grep -ahs '' /dev/null $processes | tr '\0' ' ' | sed -nE '
  s|^nginx: master .* -c *(/[^ ]+).*|nginx \1|p; t
  s|^nginx: master .*|nginx|p; t
  s,^[^ ]*(apache2|httpd) (.* )?-f *(/[^ ]+).*,apache \3,p; t
  s,^[^ ]*(apache2|httpd) .*,apache,p' | sort -u)
for usual; do
  if [ -z "$processes" ] || printf '%s\n' "$mains" | grep -qx "${usual% *}"; then
    mains=$(printf '%s\n%s' "$mains" "$usual")
  fi
done
printf '%s\n' "$mains" | sort -u | while read -r program main; do
  [ ! -f "$main" ] || echo "$program $main"
done
