# Shell functions for the machine. Its own network namespace is the switch and the outside network.
# The nodes n1 to n3 have the addresses 192.0.2.1 to 192.0.2.3. Only n2 has a VLAN-aware bridge.

# on NODE COMMAND...
on() { nsenter --mount --net --target "$(</lab/n$1/pid)" "${@:2}"; }
# product NODE ARGUMENT...
product() { on "$1" env LD_PRELOAD=/lab/quick-fork.so node --no-opt /lab/sdn-node.mjs "n$1" "${@:2}"; }
# guest VMID COMMAND...
guest() { nsenter "--net=/run/netns/g$1" "${@:2}"; }

create_network() {
  hostname lab
  # A bridge without its own MAC address takes that of a port, so the gateway would change when a node is switched off.
  ip -batch - <<END
link set lo up
link add switch address 02:00:00:00:00:fe up mtu 1600 type bridge
address add 192.0.2.254/24 dev switch
address add 2001:db8::fe/64 dev switch nodad
address add 198.51.100.1/32 dev lo
END
  # The image has not run the scripts of this package.
  chmod +x /usr/sbin/ifup
  # ifupdown2 only checks that this program exists.
  ln -sf /usr/bin/busybox /usr/sbin/brctl
  mkdir -p /run/network /var/tmp/network /etc/iproute2
  sed -i 's/^multiple_vlan_aware_bridge_support=0/multiple_vlan_aware_bridge_support=1/' /etc/network/ifupdown2/ifupdown2.conf
  for n in 1 2 3; do
    mkdir -p /lab/n$n/{network/interfaces.d,iproute2/rt_tables.d}
    cp -r /etc/network/ifupdown2 /lab/n$n/network
    : >/lab/n$n/network/interfaces.d/sdn
    cat >/lab/n$n/network/interfaces <<END
auto lo
iface lo inet loopback
auto vmbr0
iface vmbr0
  address 192.0.2.$n/24
  address 2001:db8::$n/64
  gateway 192.0.2.254
  bridge-ports eno1
  bridge-stp off
  bridge-ports-condone-regex ^veth
$([ $n != 2 ] || printf '  bridge-vlan-aware yes\n  bridge-vids 2-4094')
source /etc/network/interfaces.d/sdn
END
    boot $n
  done
}

# Gives a node new namespaces, and brings its interfaces up as networking.service does.
boot() {
  unshare --mount --net bash -ec "
    mount -t sysfs sys /sys
    for path in /run/network /var/tmp/network; do mount -t tmpfs state \$path; done
    for name in network iproute2; do mount --bind /lab/n$1/\$name /etc/\$name; done
    # These are the defaults of Debian 13.
    echo 2 >/proc/sys/net/ipv4/conf/default/rp_filter
    sleep infinity >/dev/null 2>&1 &
    echo \$! >/lab/n$1/pid"
  ip link add "port$1" up mtu 1600 master switch type veth peer name eno1 address "02:00:00:00:00:0$1" netns "$(</lab/n$1/pid)"
  on "$1" ifup -a
}

power_off() {
  ip link delete "port$1"
  kill -KILL $(pgrep --ns "$(</lab/n$1/pid)" --nslist net)
}

# add_guest VMID NODE BRIDGE NETWORK [MTU]: the guest gets the addresses 10.NETWORK.0.VMID and fdNETWORK::VMID.
add_guest() {
  ip netns add "g$1"
  guest "$1" ip -batch - <<END
link add eth0 up mtu ${5:-1500} type veth peer name veth$1i0 mtu ${5:-1500} netns $(</lab/n$2/pid)
address add 10.$4.0.$1/24 dev eth0
address add fd$4::$1/64 dev eth0 nodad
route add default via 10.$4.0.1
route add default via fd$4::1
END
  on "$2" ip link set "veth$1i0" master "$3" up
}

# reaches VMID ADDRESS [MTU]: prints a line unless a full-size packet is answered.
reaches() {
  local header=28 end=$((SECONDS + ${patience:-25}))
  [[ $2 != *:* ]] || header=48
  until guest "$1" ping -c1 -W1 -Mdo -s $((${3:-1500} - header)) "$2" >/dev/null 2>&1; do
    ((SECONDS < end)) || { echo "guest $1 does not reach $2"; patience=3; return; }
    sleep 0.5
  done
}

# blocked VMID ADDRESS
blocked() { ! guest "$1" ping -c2 -i0.3 -W1 "$2" >/dev/null 2>&1 || echo "guest $1 reaches $2"; }

# lossless VMID ADDRESS COMMAND...: prints a line if a packet is lost while the command runs.
lossless() {
  rm -f /lab/ping
  nsenter "--net=/run/netns/g$1" ping -q -i0.05 "$2" >/lab/ping &
  # ping ignores SIGINT until it has printed its heading, so a command that fails at once would leave it running.
  for _ in {1..100}; do [ -s /lab/ping ] && break; sleep 0.05; done
  "${@:3}"
  kill -INT $!
  wait $! || true
  # The last packet may still be on its way.
  awk '/transmitted/ && ($1 - $4 > 1 || !$4)' /lab/ping
}
