# shellcheck shell=sh
# Writes files into the working directory, each given as three arguments: its name, its mode and its content in base64.
# Each is written atomically, because a power cut could otherwise leave it empty. printf is built into the shell, so a
# key never appears in the arguments of a process.
save_files() {
  umask 077
  while [ "$#" -gt 0 ]; do
    { printf '%s\n' "$3" | base64 -d > ".$1.new" && chmod "$2" ".$1.new" && sync ".$1.new" && mv -f ".$1.new" "$1"; } ||
      fail "cannot write /etc/quorate/$1"
    shift 3
  done
}
