# Prints why root must not write below a link in the folders of a path, and nothing if it may.
# With a link to a folder that is not their own, a user could make root write a file anywhere.
explain_foreign_folder_link() (
  link=$1
  while link=${link%/*}; [ -n "$link" ]; do
    [ -L "$link" ] || continue
    case $(stat -c %u -- "$link") in
      0 | "$(stat -L -c %u -- "$link" 2>/dev/null)") ;;
      *)
        echo "the link $link belongs neither to root nor to the owner of its target:" \
          "check where it leads, and give it to root with \`chown -h\`"
        return ;;
    esac
    target=$(readlink -- "$link")
    case $target in /*) ;; *) target=${link%/*}/$target ;; esac
    [ ! -e "$link" ] || explain_foreign_folder_link "$target/"
  done
)
