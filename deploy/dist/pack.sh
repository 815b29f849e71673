#!/bin/bash
# Packs the binaries in BUILD_DIR into build/dist: pack.sh ARCH BUILD_DIR LIBRARIES_DIR. Run by `make dist`.
#
# The tarball and the .rpm hold the self-contained binary. The .deb holds the one that uses the distribution's
# shared libraries, so that apt updates them. A cross-build (TOOL_PREFIX is set) gives only the tarball.
set -euo pipefail
umask 022
cd "$(dirname "$0")/../.."
arch=$1 built=$2 libraries=$3 tools=${TOOL_PREFIX:-}
out=$PWD/build/dist work=$PWD/$built/dist
glibc=2.34
version=$(sed -n 's/^#define CAIRN_VERSION "\(.*\)"/\1/p' common/version.h)
name=cairn-$version-linux-$arch
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH

fail() {
    echo "$1" >&2
    exit 1
}

check_self_contained() {
    local others newest
    others=$("${tools}objdump" -p "$1" | awk '$1 == "NEEDED" && $2 !~ /^(libc\.so|libm\.so|ld-linux)/ { print $2 }')
    [ -z "$others" ] || fail "$1 needs libraries other than glibc: $others. Add them to STATIC_LIBS in deploy/dist/dist.mk."
    newest=$("${tools}objdump" -T "$1" | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -n 1)
    [ "$(printf '%s\n' "$newest" $glibc | sort -V | tail -n 1)" = $glibc ] ||
        fail "$1 needs glibc $newest, which is newer than $glibc. Replace these in broker/shell/static_glibc.c:
$("${tools}objdump" -T "$1" | grep -F "GLIBC_$newest")"
}

# BINARY TARGET
install_stripped() {
    "${tools}strip" --remove-section=.comment -o "$2" "$1"
    chmod 755 "$2"
}

# BINARY ROOT: the files that both packages have.
stage() {
    local root=$2 links=$2/usr/lib/cairn/bin
    BINARY=$1 DESTDIR=$root PREFIX=/usr SYSCONFDIR=/etc deploy/install.sh >/dev/null
    # Confluent's packages have /usr/bin/kafka-topics and the like.
    mkdir -p "$links"
    for link in "$root"/usr/bin/kafka-*; do
        ln -s ../../../bin/cairn "$links/${link##*/}"
        rm "$link"
    done
    # Only the first installation copies the sample config. dpkg and rpm would replace an unedited config of their
    # own in an upgrade, and so switch on what is meant for new clusters, such as the balancer.
    install -D -m 644 -t "$root/usr/share/cairn" "$root/etc/cairn/server.properties"
    rm "$root/etc/cairn/server.properties"
    # The packages create the user. DynamicUser would move the data to /var/lib/private, where only root can go.
    sed -i '/^# systemd allocates/d; /^DynamicUser=/d' "$root/usr/lib/systemd/system/cairn.service"
    gzip -9n "$root/usr/share/man/man1/cairn.1"
    deploy/dist/manual.sh "$root/usr/share/doc/cairn"
}

pack_tarball() {
    local root=$work/$name
    mkdir "$root"
    install_stripped "$built/cairn-static" "$root/cairn"
    install -m 755 deploy/install.sh "$root"
    install -m 644 deploy/cairn.service deploy/server.properties LICENSE "$root"
    install -m 644 "$libraries/NOTICES" "$root/THIRD-PARTY-NOTICES"
    deploy/dist/manual.sh "$root"
    tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$name" |
        gzip -n >"$out/$name.tar.gz"
}

pack_deb() {
    local root=$work/deb depends maintainer
    local doc=$root/usr/share/doc/cairn
    install_stripped "$built/cairn" "$work/cairn"
    stage "$work/cairn" "$root"
    mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
    mkdir "$root/lib" && mv "$root/usr/lib/systemd" "$root/lib"
    {
        cat deploy/dist/deb/copyright
        for library in libsnappy libjansson libstdc++-12; do
            printf '\n---- %s ----\n\n' $library
            cat /usr/share/doc/$library-dev/copyright
        done
    } >"$doc/copyright"
    maintainer=$(sed -n 's/^Maintainer: //p' deploy/dist/deb/control)
    printf 'cairn (%s) stable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' "$version" "$version" "$maintainer" \
        "$(date -uR -d "@$SOURCE_DATE_EPOCH")" | gzip -9n >"$doc/changelog.gz"

    mkdir -p "$root/DEBIAN" "$work/debian" && touch "$work/debian/control" # dpkg-shlibdeps runs only in a source package.
    depends=$(cd "$work" && dpkg-shlibdeps -O deb/usr/bin/cairn | sed 's/^shlibs:Depends=//')
    install -D -m 755 -t "$root/DEBIAN" deploy/dist/deb/{postinst,prerm,postrm}
    sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@DEPENDS@/$depends/; s/@SIZE@/$(du -sk --apparent-size "$root" | cut -f 1)/" \
        deploy/dist/deb/control >"$root/DEBIAN/control"
    (cd "$root" && find lib usr -type f | LC_ALL=C sort | xargs md5sum >DEBIAN/md5sums)
    dpkg-deb --root-owner-group --build "$root" "$out/cairn_${version}_$arch.deb" >/dev/null
}

pack_rpm() {
    local root=$work/rpm
    stage "$work/$name/cairn" "$root"
    install -D -m 644 -t "$root/usr/share/licenses/cairn" LICENSE "$work/$name/THIRD-PARTY-NOTICES"
    rpmbuild --quiet -bb --define "_topdir $work/rpmbuild" --define "_dbpath $work/rpmbuild/db" --define "_rpmdir $out" \
        --define "cairn_version $version" --define "cairn_root $root" deploy/dist/cairn.spec
}

check_self_contained "$built/cairn-static"
rm -rf "$work"
mkdir -p "$work" "$out"
find "$out" -type f -name 'cairn[-_]*' ! -name "cairn[-_]${version}[-_]*" -delete # Those of other versions.
pack_tarball
if [ -z "$tools" ]; then
    pack_deb
    pack_rpm
fi
cd "$out"
sha256sum cairn[-_]* >SHA256SUMS
printf 'build/dist/%s\n' cairn[-_]* SHA256SUMS
