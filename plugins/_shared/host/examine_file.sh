# Describes the place of a copy, as root. Arguments: an absolute path, and the wanted user and group, which may be empty.
# It prints the owner that the copy gets. For a present file, a second line has its owner, mode, age and SHA-256.
# It follows the function of folder_links.sh.
path=$1 user=$2 group=$3
refuse() { echo "$*" >&2; exit 1; }
name_id() { name=$(getent "$1" "$2" | cut -d : -f 1); echo "${name:-$2}"; }
require_known() { case $2 in *[!0-9]*) getent "$1" "$2" >/dev/null || refuse "the host has no $3 $2: correct \`owner\`" ;; esac; }

problem=$(explain_foreign_folder_link "$path")
[ -z "$problem" ] || refuse "$problem"
[ ! -L "$path" ] || refuse "it is a link: write $(readlink -f -- "$path") in \`to\`"
[ ! -d "$path" ] || refuse "it is a folder: add the name of the file to \`to\`"
[ ! -e "$path" ] || [ -f "$path" ] || refuse "it is no regular file"
folder=${path%/*}
until [ -e "$folder" ] || [ -z "$folder" ]; do folder=${folder%/*}; done
[ -d "$folder/" ] || refuse "$folder is no folder"
[ -w "$folder/" ] || refuse "not even root can write to $folder/: mount it writable"
require_known passwd "$user" user
require_known group "$group" group

if [ ! -e "$path" ]; then
  own_group=$(getent passwd "${user:-0}" | cut -d : -f 4)
  echo "$(name_id passwd "${user:-0}"):$(name_id group "${group:-${own_group:-0}}")"
  exit
fi
status=$(stat -c '%u %g %a %Y' -- "$path") && digest=$(sha256sum <"$path") || exit
# shellcheck disable=SC2086 # four numbers
set -- $status
echo "$(name_id passwd "${user:-$1}"):$(name_id group "${group:-$2}")"
echo "$(name_id passwd "$1"):$(name_id group "$2") $3 $(($(date +%s) - $4)) ${digest%% *}"
