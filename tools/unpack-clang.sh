#!/bin/sh
# Unpacks the clang of Debian or Ubuntu, which needs no root: unpack-clang.sh FOLDER
#
# FOLDER/clang is then the program, and FOLDER/llvm/lib has the libraries.
set -eu

folder=$1
mkdir -p "${folder%/*}"
# Beside the result, so that the folder gets its name in one step, once it is complete.
scratch=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
trap 'exit 1' HUP INT TERM
cd "$scratch"

# Only root can update the system's lists of packages, so these are new ones.
mkdir lists cache root
apt() { apt-get -qq -o Dir::State::lists="$scratch/lists" -o Dir::Cache="$scratch/cache" -o Debug::NoLocking=true "$@"; }
apt update
apt install --download-only --no-install-recommends clang
for package in cache/archives/*.deb; do dpkg-deb --extract "$package" root; done

cd root
ln -s usr/lib/llvm-* llvm
# LLVM's libraries look in this folder for those that they need, but the program must be told.
for library in usr/lib/*-linux-gnu*/*.so.*; do
    [ -e "llvm/lib/${library##*/}" ] || ln -sf "../../../../$library" llvm/lib/
done
cat >clang <<'END'
#!/bin/sh
LD_LIBRARY_PATH="${0%/*}/llvm/lib" exec "${0%/*}/llvm/bin/clang" "$@"
END
chmod +x clang
mv --no-target-directory "$scratch/root" "$folder"
