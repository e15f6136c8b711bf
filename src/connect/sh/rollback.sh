# A set-up that fails restores what it has changed, which may be the files of an earlier set-up.

# Notes the state of a path before its first change in this run. Arguments: the kind of change, and the path.
save_state() {
  if is_listed "$saved_paths" "$1 $2"; then return 0; fi
  saved_paths=$saved_paths$NEWLINE$1\ $2
  saved_count=$((saved_count + 1))
  case $1 in
    directory | keychain) step=$1 ;;
    *) if [ -f "$2" ]; then step=$saved_count; cp -p "$2" "$scratch/saved-$step"; else step=remove; fi ;;
  esac
  rollback=$step\ $2$NEWLINE$rollback
}

# Restores the saved states, the last one first.
roll_back() {
  [ -n "$rollback" ] || return 0
  unrestored=
  for step in $rollback; do
    path=${step#* }
    case ${step%% *} in
      remove) rm -f "$path" ;;
      directory) [ ! -d "$path" ] || rmdir "$path" ;;
      keychain) security remove-trusted-cert "$path" || : ;; # the keychain may have refused it
      *) cp -pf "$scratch/saved-${step%% *}" "$path" ;;
    esac || unrestored=$unrestored$path$NEWLINE
  done
  rollback=
  if [ -z "$unrestored" ]; then say 'The set-up has failed, and has taken back all its changes.'; return; fi
  say "The set-up has failed, and has taken back its changes, except:$NEWLINE$(indent "$unrestored")"
}
