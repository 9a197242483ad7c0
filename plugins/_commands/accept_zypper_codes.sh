# Precedes a typed command. After a success, zypper ends with 102 if a reboot is due, and with 103 if it has updated
# itself, and must run again for the remaining patches.
zypper() { command zypper "$@" || case $? in 102) ;; 103) command zypper "$@" || [ $? = 102 ] ;; *) return ;; esac }
