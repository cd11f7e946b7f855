#!/bin/sh
# Makes sure that programs are there: setup.sh NEED..., where each is a name from the table below.
#
# It looks for the programs themselves, wherever they came from. On Debian and Ubuntu it installs the missing ones; on other
# systems it names the packages. Without root, it can still get libclang, which even a machine with compilers seldom has.
set -eu

# The Makefile tells bindgen about this folder.
UNPACKED=${HOME:-}/.cache/silhouette/clang

# Each need, and its packages on Debian and Ubuntu, on Fedora, on Arch and in Homebrew. Commas join several packages, and
# `-` stands for none. Any other name is taken as a program whose package has the same name everywhere.
PACKAGES='
cc        gcc,libc6-dev         gcc              gcc       -
c++       clang                 clang            clang     -
libclang  clang                 clang-libs       clang     llvm
python3   python3,python3-venv  python3          python    python
ip        iproute2              iproute          iproute2  -
mkfs.ext4 e2fsprogs             e2fsprogs        e2fsprogs -
strace    strace                strace           strace    -
faketime  faketime              libfaketime      libfaketime libfaketime
perf      linux-perf            perf             perf      -
jeprof    libjemalloc-dev       jemalloc         jemalloc  jemalloc
readelf   binutils              binutils         binutils  binutils
xz        xz-utils              xz               xz        xz
go        golang-go             golang           go        go
npm       npm                   nodejs-npm       npm       node
firefox   firefox-esr           firefox          firefox   firefox
protoc    protobuf-compiler     protobuf-compiler protobuf protobuf
aarch64-linux-gnu-g++  g++-aarch64-linux-gnu,libc6-dev-arm64-cross  gcc-c++-aarch64-linux-gnu  aarch64-linux-gnu-gcc  -
docker       docker.io  moby-engine  docker  docker
dockerd      docker.io  moby-engine  docker  -
debootstrap  debootstrap,debian-archive-keyring  debootstrap  debootstrap,debian-archive-keyring  -
qemu-aarch64           qemu-user  qemu-user  qemu-user  -
'

has() { command -v "$1" >/dev/null; }

# bindgen loads this library to read RocksDB's header.
has_libclang() {
    prefix=$(llvm-config --prefix 2>/dev/null || true)
    developer=$(xcode-select --print-path 2>/dev/null || true)
    for folder in "${LIBCLANG_PATH:-}" "$UNPACKED/llvm/lib" "$prefix/lib" /usr/lib /usr/lib64 /usr/local/lib /usr/lib/*-linux-gnu \
        /usr/lib/llvm*/lib "$developer/usr/lib" "$developer/Toolchains/XcodeDefault.xctoolchain/usr/lib"; do
        for library in "$folder"/libclang.so* "$folder"/libclang-[0-9]*.so* "$folder"/libclang.dylib; do
            [ ! -e "$library" ] || return 0
        done
    done
    [ -f "${LIBCLANG_PATH:-}" ]
}

is_met() {
    case $1 in
    cc) has "$(echo "${CC:-cc}" | cut -d ' ' -f 1)" ;;
    c++) if [ -n "${CXX:-}" ]; then has "${CXX%% *}"; else has clang++ || has c++; fi ;;
    libclang) has_libclang ;;
    python3) python3 -c 'import ensurepip, venv' 2>/dev/null ;;
    # Only Linux has these, and a user's PATH may lack /usr/sbin.
    ip | mkfs.ext4 | strace) [ "$(uname)" != Linux ] || PATH=$PATH:/usr/sbin:/sbin has "$1" ;;
    *) has "$1" ;;
    esac
}

# unmet NEED...
unmet() {
    for need; do is_met "$need" || printf ' %s' "$need"; done
}

# packages COLUMN: the packages of what is missing, on one system.
packages() {
    for need in $missing; do
        echo "$PACKAGES" | awk -v need="$need" -v column="$1" '$1 == need { name = $column } END { print name ? name : need }'
    done | tr , '\n' | awk '$0 != "-" && !seen[$0]++ { printf " %s", $0 }'
}

explain() {
    brew=$(packages 5)
    cat >&2 <<END
setup: missing:$missing. Install them, and run this command again:
  Debian, Ubuntu  sudo apt-get install$(packages 2)
  Fedora          sudo dnf install$(packages 3)
  Arch            sudo pacman -S$(packages 4)
  macOS           xcode-select --install${brew:+; brew install$brew}
END
    exit 1
}

install_missing() {
    sudo=
    if [ "$(id -u)" != 0 ]; then
        has sudo || return
        # Otherwise sudo would hide the user's proxy from apt-get.
        sudo='sudo --preserve-env=http_proxy,https_proxy,no_proxy'
    fi
    echo "setup: installing$(packages 2)" >&2
    $sudo apt-get update -qq || return
    # shellcheck disable=SC2046 # One word per package.
    $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $(packages 2) >/dev/null
}

missing=$(unmet "$@")
[ -n "$missing" ] || exit 0

has apt-get || explain
# apt-get fails if another target is installing packages, so take turns. Any shared file can serve as the lock.
exec 9<"$0"
flock 9
if ! install_missing && [ "$(unmet "$@")" = ' libclang' ]; then
    echo "setup: unpacking clang into $UNPACKED, which needs no root" >&2
    "$(dirname "$0")/unpack-clang.sh" "$UNPACKED" || explain
fi

missing=$(unmet "$@")
[ -z "$missing" ] || explain
