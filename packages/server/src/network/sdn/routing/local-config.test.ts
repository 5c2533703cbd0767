import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { compileRouting } from './compile.ts';
import { evpnConfig, factsOf } from './testing/samples.ts';

const merge = (localFrrConfig: string) =>
  compileRouting(evpnConfig(), { ...factsOf(1), localFrrConfig }).files['frr.conf'] ?? '';

test('adds local lines to the generated contexts, after their own lines', () => {
  const text = merge(`vrf vrf_ev
 ip route 203.0.113.0/24 blackhole
!
router bgp 65000\r
 neighbor VTEP password secret\r
 address-family l2vpn evpn
  no neighbor VTEP activate
  neighbor VTEP activate
  vni 100
   advertise-svi-ip
  exit-vni
exit-address-family
 bgp graceful-restart
exit`);
  expect(text.match(/^(?:router bgp 65000|vrf vrf_ev| address-family l2vpn evpn)$/gm)).toHaveLength(3);
  expect(text).toContain(' vni 1000\n ip route 203.0.113.0/24 blackhole\nexit-vrf\n');
  expect(text).toContain(' neighbor VTEP password secret\n bgp graceful-restart\n address-family');
  expect(text).toContain(
    'advertise-all-vni\n  no neighbor VTEP activate\n  neighbor VTEP activate\n  vni 100\n   advertise-svi-ip\n  exit-vni\n',
  );
});

test('numbers route map entries after the generated ones, and adjusts their jumps', () => {
  const text = merge(`route-map MAP_VTEP_IN deny 1
route-map mine permit 10
 on-match goto 25
route-map mine deny 20
route-map mine permit 30
route-map MAP_VTEP_IN permit 1
 set weight 5
`);
  expect(text.match(/^route-map (?:MAP_VTEP_IN|mine) .*/gm)?.map((line) => line.slice(10))).toEqual([
    'MAP_VTEP_IN permit 1',
    'MAP_VTEP_IN deny 2',
    'MAP_VTEP_IN permit 3',
    'mine permit 1',
    'mine deny 2',
    'mine permit 3',
  ]);
  expect(text).toContain('permit 3\n set weight 5\n');
  expect(text).toContain('on-match goto 3\n');
});

test('keeps global lines and unknown contexts outside a context without exit', () => {
  const rest =
    'ip route 0.0.0.0/0 192.0.2.9\nmpls ldp\n address-family ipv4\n  interface lan\n  exit\n exit\nexit\n';
  const list = 'ip prefix-list own seq 5 permit any\n';
  expect(merge(`router bgp 65000\n${list} bgp graceful-restart\n${rest}`)).toBe(
    merge('router bgp 65000\n bgp graceful-restart\n') + list + rest,
  );
});

test('ignores the version and profile of a saved frr.conf', () => {
  expect(merge('frr version 8.4.4\nfrr defaults traditional\n')).toBe(merge(''));
});

test('loses no setting and no generated line, whatever the structure of the file', () => {
  const random = seededRandom(2027);
  const structure =
    'router bgp 65000,vrf x,address-family ipv4,vni 7,route-map m deny 3,exit,exit-vrf,exit-vni,!,bfd'.split(
      ',',
    );
  const generated = merge('').split('\n');
  for (let round = 0; round < 100; round++) {
    const lines = Array.from({ length: 20 }, (_, at) => {
      const line = random() < 0.5 ? `description ${at}` : structure[Math.floor(random() * structure.length)];
      return `${random() < 0.5 ? ' ' : ''}${line}`;
    });
    const [text, merged] = [lines.join('\n'), merge(lines.join('\n'))];
    expect(merged.match(/description \d+/g)?.sort(), text).toEqual(text.match(/description \d+/g)?.sort());
    expect(merged.split('\n')).toEqual(expect.arrayContaining(generated));
  }
});
