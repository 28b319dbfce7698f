#!/bin/sh
# unpack-debian.sh ARCHITECTURE PACKAGE...: unpacks packages and their dependencies from this machine's apt sources into the current folder.
# It needs no root, runs no script of a package, and changes nothing outside the folder.
set -eu
architecture=$1
shift
database=$PWD/var/lib/dpkg
mkdir -p apt/lists/partial apt/archives/partial "$database/info" DEBIAN usr/bin usr/lib
ln -s usr/bin usr/lib .
: > "$database/status"
# The machine's hooks would act on its own cache.
cat > apt/config <<END
#clear APT::Architectures;
#clear APT::Update;
APT::Architecture "$architecture";
APT::Architectures { "$architecture"; };
Acquire::Languages "none";
Dir::Cache "$PWD/apt";
Dir::State "$PWD/apt";
Dir::State::status "$database/status";
END
apt-get -qq -c apt/config update
apt-get -qq -c apt/config install --download-only --no-install-recommends "$@"
for file in apt/archives/*.deb; do
    # dpkg-query and dpkg-shlibdeps read these records.
    info=$database/info/$(dpkg-deb --field "$file" Package)
    dpkg-deb --fsys-tarfile "$file" | tar --keep-directory-symlink -xv | sed 's|^\./$|./.|; s|^\.||; s|/$||' > "$info.list"
    printf 'Status: install ok unpacked\n%s\n\n' "$(dpkg-deb --field "$file")" >> "$database/status"
    dpkg-deb --info "$file" symbols >> DEBIAN/symbols 2> /dev/null || true
done
rm -r apt
