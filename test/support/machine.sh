#!/bin/sh
# Becomes the first process of a machine for tests; machine.ts starts it in new namespaces.
# Usage: machine.sh EMPTY_DIRECTORY
set -eu

# The machine sees the files of this one. What it writes stays in memory.
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir changes work root
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/changes,workdir=$1/work" root
cd root

# It can change no setting of the kernel, and has no device of this machine.
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
cp -a /dev/null dev/console
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd

# Its systemd knows the journal and nginx, and none of the services of this machine.
units=etc/systemd/system
rm -rf "$units"
mkdir -p "$units" run/no-generators
for unit in systemd-journald.service systemd-journald.socket systemd-journald-dev-log.socket nginx.service; do
  cp "/lib/systemd/system/$unit" "$units"
done
for target in basic multi-user network-online shutdown; do echo '[Unit]' >"$units/$target.target"; done
printf '[Unit]\nWants=systemd-journald.service\n' >"$units/sysinit.target"
printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\n' >etc/systemd/journald.conf

pivot_root . mnt
umount --lazy /mnt
cd /

# Its only network leads to "office", where the clients and the company's other servers are.
ip link set lo up
ip netns add office
ip link add name eth0 type veth peer name eth0 netns office
ip address add 10.0.0.1/24 dev eth0
ip link set eth0 up
ip -n office link set lo up
ip -n office address add 10.0.0.50/24 dev eth0
ip -n office link set eth0 up

echo ready
exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio,-audit_control,-audit_read \
  env -i container=larder-test SYSTEMD_UNIT_PATH=/$units SYSTEMD_GENERATOR_PATH=/run/no-generators \
  /lib/systemd/systemd --unit=multi-user.target
