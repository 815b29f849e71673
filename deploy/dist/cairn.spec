# Packs the files that pack.sh has staged in cairn_root. The scriptlets do what those in deb/ do.
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost localhost
%global _rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm
%global source_date_epoch_from_changelog 0
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: cairn
Version: %{cairn_version}
Release: 1
Summary: Kafka-compatible message broker
License: Apache-2.0
Requires(pre): /usr/sbin/useradd, /usr/sbin/groupadd
Provides: group(cairn), user(cairn)
# Loaded only for S3, Azure, OAUTHBEARER or GSSAPI.
Recommends: libcurl.so.4()(64bit), libexpat.so.1()(64bit), libgssapi_krb5.so.2()(64bit), ca-certificates

%description
Cairn is a broker that speaks the Apache Kafka protocol, so Kafka's clients
work with it unchanged. One binary holds the broker, the controller and the
command line tools. It needs no JVM.

The kafka-* commands are in /usr/lib/cairn/bin.

%install
cp -a "%{cairn_root}/." "%{buildroot}"

%pre
getent group cairn >/dev/null || groupadd --system cairn
getent passwd cairn >/dev/null || useradd --system --gid cairn --home-dir /var/lib/cairn --no-create-home \
    --shell /sbin/nologin --comment 'Cairn broker' cairn

%post
if [ "$1" = 1 ] && [ ! -e /etc/cairn/server.properties ]; then
    install -m 640 -g cairn /usr/share/cairn/server.properties /etc/cairn/
fi
[ -e /var/lib/cairn ] || install -d -m 700 -o cairn -g cairn /var/lib/cairn
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now cairn.service || true
fi
# rpm leaves a config that it has not installed itself.
config=/etc/cairn/server.properties
if [ "$1" = 0 ] && [ -e $config ]; then
    if [ "$(cat $config)" = "$(cat /usr/share/cairn/server.properties)" ]; then
        rm $config
    else
        mv $config $config.rpmsave && echo "Kept the config as $config.rpmsave."
    fi
fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%files
%dir /etc/cairn
%attr(0640, root, cairn) %ghost %config(noreplace) /etc/cairn/server.properties
/usr/bin/cairn
/usr/lib/cairn
/usr/lib/systemd/system/cairn.service
/usr/share/bash-completion/completions/cairn
/usr/share/cairn
/usr/share/fish/vendor_completions.d/cairn.fish
/usr/share/zsh/site-functions/_cairn
%doc /usr/share/doc/cairn
%doc /usr/share/man/man1/cairn.1.gz
%license /usr/share/licenses/cairn
