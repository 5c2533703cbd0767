# Installs node/, the ready initramfs and the Ryokan packages, and removes everything that identifies a machine.
cp -R /media/node/. /
mv /mnt/initrd.img-* /boot/

# The package masks the unused services of its dependencies only if it is installed together with them.
mkdir -p /etc/ryokan
while read -r unit; do
  if [ -e "/usr/lib/systemd/system/$unit" ]; then
    ln -sf /dev/null "/etc/systemd/system/$unit"
    echo "$unit" >>/etc/ryokan/masked-units
  fi
done </mnt/unused-services
dpkg --force-unsafe-io --install /mnt/packages/*.deb
# Only the ISO of a release knows the address of its repository.
[ ! -e /mnt/ryokan.sources ] || install -D -m 644 -t /etc/apt/sources.list.d /mnt/ryokan.sources

# What mmdebstrap has taken from the machine that builds the image. The installer writes the node's own.
rm -f /etc/apt/sources.list /etc/apt/apt.conf.d/99mmdebstrap /etc/resolv.conf
echo ryokan >/etc/hostname
: >/etc/resolv.conf
find /var/lib/apt/lists /var/cache/apt /var/log -type f -delete

. /media/steps/remove-identity.sh

# console-setup applies the chosen keyboard layout only if its file is newer than these, and the machine's clock may be behind.
touch --date=@0 /etc/console-setup/cached_*

# Otherwise the first boot would rebuild the caches of the linker, the hardware database and the journal catalog.
/usr/lib/systemd/systemd-update-done
