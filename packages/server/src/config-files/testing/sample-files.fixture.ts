/** One valid file of each kind, as Proxmox VE writes it. */
export const sampleFiles: Readonly<Record<string, string>> = {
  'storage.cfg':
    'dir: local\n\tpath /var/lib/vz\n\tcontent iso,vztmpl,backup\n\tshared 0\n\nlvmthin: local-lvm\n\tthinpool data\n\tvgname pve\n\tcontent rootdir,images\n\n' +
    'zfspool: tank\n\tpool tank/data\n\tcontent images,rootdir\n\tmountpoint /tank/data\n\tnodes pve1,pve2\n\tsparse 1\n\n' +
    'nfs: nas\n\texport /volume1/pve\n\tpath /mnt/pve/nas\n\tserver 192.0.2.5\n\tcontent backup\n\toptions vers=4.1\n\tprune-backups keep-all=1\n\n' +
    'pbs: vault\n\tdatastore main\n\tserver pbs.example.com\n\tcontent backup\n\tencryption-key 1\n\tusername backup@pbs\n',
  'jobs.cfg':
    'vzdump: backup-5c1d2e3f-4a5b\n\tcomment Office%3A all\n\tschedule mon..fri 02:00\n\tall 1\n\tcompress zstd\n\tenabled 1\n\texclude 101,102\n\texclude-path /tmp\n\texclude-path /var/cache\n' +
    '\tfleecing 0\n\tmailnotification failure\n\tmode snapshot\n\tnotes-template {{guestname}}\n\tprune-backups keep-daily=7,keep-last=3\n\trepeat-missed 0\n\tstorage nas\n\n' +
    'vzdump: 0c1b0a1e6d2f3d8f5f9a0b7c6d5e4f3a2b1c0d9e:1\n\tschedule sat 03:00\n\tenabled 0\n\tquiet 1\n\tvmid 100\n\n' +
    'realm-sync: corp-sync\n\tschedule hourly\n\trealm corp\n\tenable-new 1\n\tscope both\n',
  'domains.cfg':
    'pam: pam\n\tcomment Linux PAM standard authentication\n\nldap: corp\n\tbase_dn dc=example,dc=com\n\tserver1 ldap.example.com\n\tuser_attr uid\n\tdefault 1\n\tverify 1\n\n' +
    'openid: sso\n\tclient-id pve\n\tissuer-url https://sso.example.com\n\tautocreate 0\n\tclient-key secret\n\tusername-claim email\n',
  'replication.cfg':
    'local: 100-0\n\ttarget pve2\n\tdisable 1\n\trate 10\n\tschedule */5\n\tsource pve1\n\nlocal: 101-0\n\ttarget pve2\n',
  'ha/resources.cfg':
    'vm: 100\n\tfailback 0\n\tmax_restart 2\n\tstate started\n\nct: 101\n\tgroup first\n\tstate enabled\n',
  'ha/rules.cfg':
    'node-affinity: ha-rule-1\n\tnodes pve1:2,pve2\n\tresources vm:100\n\tstrict 1\n\nresource-affinity: apart\n\taffinity negative\n\tresources ct:101,vm:100\n',
  'ha/groups.cfg':
    'group: first\n\tnodes pve1\n\tnofailback 0\n\trestricted 1\n\ngroup: second\n\tnodes pve2\n',
  'notifications.cfg':
    'smtp: office\n\tfrom-address pve@example.com\n\tmailto a@example.com\n\tmailto b@example.com\n\tmode starttls\n\tserver mail.example.com\n\n' +
    'matcher: default-matcher\n\tinvert-match 0\n\tmatch-calendar mon..fri 9-17\n\tmatch-field exact:type=vzdump\n\tmatch-severity warning,error\n\torigin modified-builtin\n\ttarget office\n',
  'status.cfg':
    'influxdb: flux\n\tport 8086\n\tserver influx.example.com\n\tbucket pve\n\tinfluxdbproto https\n\tverify-certificate 0\n\n' +
    'graphite: carbon\n\tport 2003\n\tserver 192.0.2.9\n\tdisable 1\n\tpath proxmox.office\n\tproto tcp\n',
  'mapping/pci.cfg':
    'gpu\n\tmap id=10de:2204,iommugroup=12,node=pve1,path=0000:01:00,subsystem-id=1462:3881\n\tmdev 0\n\nnic\n\tmap id=8086:1533,node=pve1,path=0000:02:00.0\n',
  'mapping/usb.cfg': 'stick\n\tmap id=1a86:7523,node=pve1\n\nreader\n\tmap id=1a86:7524,node=pve1,path=1-2\n',
  'mapping/directory.cfg':
    'photos\n\tmap node=pve1,path=/srv/photos\n\nmusic\n\tmap node=pve1,path=/srv/music\n',
  'virtual-guest/cpu-models.conf':
    'cpu-model: avx\n\tflags +avx;+avx2\n\thidden 0\n\treported-model kvm64\n\ncpu-model: plain\n\thidden 1\n',
  'multipath.cfg':
    'wwid: 36001405a\n\talias first\n\tpaths-expected 2\n\nwwid: 36001405b\n\tno-path-retry queue\n',
  'datacenter.cfg':
    '#Rack 3%3A left\n\ncrs: ha=static\nkeyboard: ja\nmac_prefix: BC:24:11\nmigration: network=192.0.2.0/24,type=secure\n',
  'nodes/one/config': '#First node\nstartall-onboot-delay: 10\n',
  'user.cfg':
    'user:root@pam:1:0:::root@example.com:::\nuser:ann@pve:1:0::::::\n\ngroup:ops:ann@pve::\n\nacl:1:/vms:@ops:PVEVMUser:\n',
  'firewall/cluster.fw':
    '[OPTIONS]\n\nenable: 1\nlog_ratelimit: burst=5,enable=1,rate=1/second\npolicy_in: DROP\n\n[RULES]\n\nIN SSH(ACCEPT) -log nolog # admins\n',
  'nodes/one/host.fw': '[OPTIONS]\n\nlog_level_in: info\nnf_conntrack_max: 1000\nnosmurfs: 1\n',
  'firewall/100.fw': '[OPTIONS]\n\nenable: 1\n\n[IPSET ipfilter-net0]\n\n192.0.2.7\n',
  'nodes/one/qemu-server/100.conf':
    '#Web%3A front\nmemory: 2048\nonboot: 1\nprotection: 1\nscsi0: local-lvm:vm-100-disk-0,size=32G\n\n[PENDING]\nmemory: 4096\n\n[before]\nmemory: 1024\nscsi0: local-lvm:vm-100-disk-1,size=8G\nsnaptime: 1700000000\n',
  'nodes/one/lxc/101.conf':
    'hostname: db\nrootfs: local-lvm:vm-101-disk-0,size=8G\nunprivileged: 1\nlxc.idmap: u 0 100000 1000\nlxc.idmap: g 0 100000 65536\nlxc.idmap: u 1000 1000 1\nlxc.idmap: u 1001 101001 64535\n',
};
