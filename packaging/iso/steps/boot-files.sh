# Writes what does not depend on the version of Ryokan to /mnt/boot-files: the initramfs of the node, and in medium/ the
# pool, the kernel, the live initramfs and the boot loaders.
medium=/mnt/boot-files/medium
kernel=$(ls /usr/lib/modules)
mkdir -p "$medium/live" "$medium/boot/grub" "$medium/EFI/BOOT"
cp -R /media/node/. /

# This initramfs boots every layout, so an installation does not have to build one. Without a root file system in fstab,
# initramfs-tools would leave out fsck.
echo FSTYPE=ext4,xfs,btrfs >/etc/initramfs-tools/conf.d/generic
mkinitramfs -o "/mnt/boot-files/initrd.img-$kernel" "$kernel"

cp -R /mnt/network/. /
for set in $(sed -n 's/^\([a-z]*\):.*/\1/p' /media/pool-packages.txt); do
  folder=$medium/pool/$set
  mkdir -p "$folder/partial"
  apt-get install -y --download-only --no-install-recommends -o "Dir::Cache::archives=$folder" \
    $(sed -n "s/^$set://p" /media/pool-packages.txt)
  rm -r "$folder/partial" "$folder/lock"
done

echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
# The bill of materials lists these packages, because the live initramfs contains their files.
mkdir -p /mnt/boot-files/live-packages/partial
apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
  -o Dir::Cache::archives=/mnt/boot-files/live-packages live-boot
apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io mtools

# The live system must not assemble or activate anything on the disks.
cd /usr/share/initramfs-tools
rm -f hooks/mdadm hooks/lvm2 hooks/thin-provisioning-tools hooks/btrfs hooks/xfs hooks/fsck hooks/sg3-utils \
  scripts/*/mdadm scripts/init-top/00_mount_efivarfs scripts/*/btrfs /etc/initramfs-tools/scripts/*/ryokan-*
install -D -m 755 /media/wait-for-medium scripts/init-premount/wait-for-medium
cd "$medium"
mkinitramfs -o live/initrd.img "$kernel"
cp "/boot/vmlinuz-$kernel" live/vmlinuz

grub-mkimage --format=i386-pc-eltorito --prefix=/boot/grub --output=boot/grub/eltorito.img \
  biosdisk iso9660 normal linux echo test serial terminal minicmd ls reboot halt
cp /usr/lib/grub/i386-pc/boot_hybrid.img boot/grub/
# Debian's signed GRUB for CDs finds the medium by the file /.disk/info, and reads /boot/grub/grub.cfg.
cp /usr/lib/shim/shimx64.efi.signed EFI/BOOT/BOOTX64.EFI
cp /usr/lib/shim/mmx64.efi.signed EFI/BOOT/mmx64.efi
cp /usr/lib/grub/x86_64-efi-signed/gcdx64.efi.signed EFI/BOOT/grubx64.efi
mkfs.vfat -C boot/grub/efi.img 8192
mcopy -s -i boot/grub/efi.img EFI ::
chmod -R a+rX .
