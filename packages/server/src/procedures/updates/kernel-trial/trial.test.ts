/** Tests the scripts of the trial together with the daemon's view of them. test/lab/kernel-trial.test.ts runs GRUB. */
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { runDryRun, withDryRunSupport } from '../../../config-store/dry-run.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { run } from '../../../host/process/exec.ts';
import { rebootReasons } from '../reboot.ts';
import {
  machineWithNewKernel,
  newerKernel,
  newKernel,
  oldKernel,
  TrialMachine,
} from '../testing/trial-machine.ts';
import { kernelTrialHold } from './state.ts';
import { decideKernel, kernelTrial, reportKernelChange, trialFindings } from './trial.ts';

const link = 'sys/class/net/eno1/carrier';
const dryRun = (work: () => unknown) => runDryRun(withDryRunSupport(new MemoryStore()), async () => work());

async function afterPanic(): Promise<TrialMachine> {
  const node = await machineWithNewKernel();
  await node.start(oldKernel, 'failed');
  return node;
}

describe('the verdict', () => {
  it('holds the guests during the trial, and makes a healthy kernel the proven one', async () => {
    const node = await machineWithNewKernel();
    expect([node.state(), node.proven()]).toEqual(['pending', oldKernel]);
    await node.start(newKernel, 'running');
    expect([node.state(), String(kernelTrialHold(node.root))]).toEqual([
      'running',
      expect.stringContaining('trial'),
    ]);
    expect(await node.watch()).toBeUndefined();
    expect([node.state(), node.proven(), rebootReasons(node.machine)]).toEqual([
      undefined,
      newKernel,
      undefined,
    ]);
  });

  it.each([
    [link, 'eno1 had no link'],
    ['gateway', 'the gateway did not respond'],
    ['daemon', 'the daemon did not start'],
  ])('returns to the old kernel after 10 minutes without %s', async (path, reason) => {
    const node = await machineWithNewKernel();
    await node.start(newKernel, 'running');
    node.remove(path);
    expect(await node.watch()).toBe(600);
    node.write(path, '1');
    await node.start(oldKernel, 'failed');
    expect(await node.watch()).toBeUndefined();
    expect(trialFindings(kernelTrial(node.machine))).toMatchObject([
      { severity: 'warning', text: expect.stringContaining(`uses kernel ${oldKernel}: ${reason}`) },
    ]);
    expect(rebootReasons(node.machine)).toBeUndefined();
  });

  it.each([
    ['waits for a slow boot', 'touch daemon', undefined],
    ['gives up on a boot that never ends', '', 1800],
  ])('%s', async (_title, hook, rebootTime) => {
    const node = await machineWithNewKernel();
    await node.start(newKernel, 'running');
    node.remove('daemon');
    node.write('booting');
    node.write('at-1500', hook);
    expect(await node.watch()).toBe(rebootTime);
  });

  it('does not count the time in the initramfs', async () => {
    const node = await machineWithNewKernel();
    await node.start(newKernel, 'running');
    node.remove('daemon');
    node.write('proc/uptime', '1900.00\n');
    node.write('at-2200', 'touch daemon');
    expect([await node.watch(), node.proven()]).toEqual([undefined, newKernel]);
  });

  it.each(['fsck', 'run/systemd/ask-password/ask.1'])('stops the clock during %s', async (path) => {
    const node = await machineWithNewKernel();
    await node.start(newKernel, 'running');
    node.remove('daemon');
    node.write('booting');
    node.write(path, 'waiting');
    node.write('at-2000', `rm ${path}`);
    expect(await node.watch()).toBe(3700);
  });

  const withStorages = (node: TrialMachine) => {
    node.write('proc/spl/kstat/zfs/tank/state', 'ONLINE');
    node.write('sys/module/nfs/refcnt', '2');
    node.write('sys/module/cifs/refcnt', '0');
    node.addDisk('sda', 'pci0000:00/0000:00:01.0/0000:03:00.0/host0/target0:0:0/0:0:0:0');
    node.addDisk('sdb', 'pci0000:00/0000:00:14.0/usb2/2-1/host1');
    node.addDisk('sdc', 'pci0000:00/0000:04:00.0/host2/rport-2:0-0');
  };

  it.each<[string, (node: TrialMachine) => void]>([
    ['the storage module zfs could not be loaded', (node) => node.write('lacks-zfs')],
    ['the storage module nfs could not be loaded', (node) => node.write('lacks-nfs')],
    ['the controller 0000:03:00.0 had no disks', (node) => node.remove('sys/block')],
  ])('returns to the old kernel if %s', async (reason, change) => {
    const node = await machineWithNewKernel(withStorages);
    await node.start(newKernel, 'running');
    change(node);
    expect(await node.watch()).toBe(600);
    expect(node.notice().split(': ')[1]).toBe(reason);
  });

  it('keeps a kernel although a NAS, a SAN, a USB disk and an unused module are missing', async () => {
    const node = await machineWithNewKernel(withStorages);
    await node.start(newKernel, 'running');
    for (const path of ['sys/module/nfs', 'sys/block/sdb', 'sys/block/sdc']) node.remove(path);
    node.write('lacks-cifs');
    expect([await node.watch(), node.proven()]).toEqual([undefined, newKernel]);
  });

  it('keeps a kernel whose network was equally down at the last shutdown', async () => {
    const node = await machineWithNewKernel((machine) => [link, 'gateway'].forEach(machine.remove));
    await node.start(newKernel, 'running');
    expect([await node.watch(), node.proven()]).toEqual([undefined, newKernel]);
  });

  it('offers another trial, without a reboot, if the old kernel lacks the same', async () => {
    const node = await machineWithNewKernel();
    node.remove(link);
    await node.start(newKernel, 'running');
    expect(await node.watch()).toBe(600);
    await node.control('record-baseline');
    await node.start(oldKernel, 'failed');
    expect([await node.watch(), node.state()]).toEqual([undefined, 'pending']);
  });

  it('counts a crash during the trial as a failure', async () => {
    const node = await machineWithNewKernel();
    await node.start(newKernel, 'running');
    await node.start(oldKernel, 'failed');
    expect(node.notice()).toContain('crashed or was restarted');
  });

  it('reports a trial that GRUB could not record', async () => {
    const node = await machineWithNewKernel();
    await node.start(oldKernel, 'unwritable');
    node.remove('boot/efi/ryokan-kernel-tried.env');
    await node.watch();
    expect(node.notice()).toContain('could not record');
    expect(node.read('boot/efi/ryokan-kernel-tried.env')).toContain('GRUB Environment Block');
  });

  it('falls back to the kernel that has just passed if a newer one arrives during its trial', async () => {
    const node = await machineWithNewKernel();
    await node.start(newKernel, 'running');
    await node.install(newerKernel);
    await node.watch();
    expect(node.notice()).toMatch(/starts kernel 6.12.50.* returns to kernel 6.12.43/);
  });
});

describe('a failed kernel', () => {
  it('stays failed when the menu is written again', async () => {
    const node = await afterPanic();
    await node.updateGrub();
    expect(node.notice()).toContain('it did not boot');
  });

  it('stays skipped while GRUB has no writable place, and gets no retry until it has one', async () => {
    const node = await afterPanic();
    node.remove('boot/efi');
    await node.updateGrub();
    await run('grub-script-check', [join(node.root, 'boot/grub/grub.cfg')]);
    expect(node.read('boot/grub/grub.cfg')).toMatch(/problem=no-place.*set default=ryokan-proven/s);
    await expect(decideKernel('retry', node.machine)).rejects.toThrow('/boot/efi');
    expect([node.state(), rebootReasons(node.machine)]).toEqual(['failed', undefined]);
    expect(trialFindings(kernelTrial(node.machine))).toHaveLength(1);
    node.write('boot/efi/EFI');
    await decideKernel('retry', node.machine);
    expect(node.state()).toBe('pending');
  });

  it("remains a finding if GRUB's settings may select it", async () => {
    const node = await afterPanic();
    vi.stubEnv('GRUB_DEFAULT', 'saved');
    await node.updateGrub();
    expect(trialFindings(kernelTrial(node.machine))).toMatchObject([
      { text: expect.stringContaining('the next reboot may start it') },
    ]);
  });

  it('is named in a warning at the removal of the package', async () => {
    const node = await machineWithNewKernel();
    expect((await node.control('warn-of-removal')).stderr).toBe('');
    await node.start(oldKernel, 'failed');
    expect((await node.control('warn-of-removal')).stderr).toContain(`apt remove linux-image-${newKernel}`);
  });

  it.each([
    ['a newer release', newerKernel],
    ['another build of the same release', newKernel],
  ])('gives way to %s', async (_title, release) => {
    const node = await afterPanic();
    await node.install(release, 'corrected');
    expect([node.state(), rebootReasons(node.machine)]).toEqual(['pending', [`linux-image-${release}`]]);
  });

  it('gets another trial on request, but not in a dry run', async () => {
    const node = await afterPanic();
    await dryRun(() => decideKernel('retry', node.machine));
    expect(node.state()).toBe('failed');
    await decideKernel('retry', node.machine);
    // A restart of the unit must not take the old result for that of the new trial.
    await node.control('begin');
    expect(node.state()).toBe('pending');
  });

  it('becomes the default on request, and the proven kernel only once it has worked', async () => {
    const node = await afterPanic();
    await decideKernel('accept', node.machine);
    await node.control('begin');
    expect([node.state(), node.proven()]).toEqual(['accepted', oldKernel]);
    await node.start(newKernel);
    await node.watch();
    expect([node.state(), node.proven()]).toEqual([undefined, newKernel]);
    await expect(decideKernel('retry', node.machine)).rejects.toThrow('no new kernel');
  });
});

it('ends a running trial when the user accepts the kernel', async () => {
  const node = await machineWithNewKernel();
  await node.start(newKernel, 'running');
  await expect(decideKernel('retry', node.machine)).rejects.toThrow('nothing was changed');
  node.remove(link);
  node.write('at-200', 'usr/lib/ryokan/kernel-trial/control accept');
  expect([await node.watch(), node.proven()]).toEqual([undefined, newKernel]);
});

it("keeps the proven kernel from apt's autoremove", async () => {
  const node = await machineWithNewKernel();
  const names = ['6.1.0-1-amd64', oldKernel, newKernel, newerKernel].map(
    (release) => `linux-image-${release}`,
  );
  const stanzas = (fields: (index: number) => string) =>
    names.map((name, index) => `Package: ${name}\nArchitecture: all\n${fields(index)}\n\n`).join('');
  node.write(
    'var/lib/dpkg/status',
    stanzas((index) => `Status: install ok installed\nVersion: ${index + 1}`),
  );
  node.write(
    'var/lib/apt/extended_states',
    stanzas(() => 'Auto-Installed: 1').replaceAll('Architecture: all\n', ''),
  );
  node.write('apt.conf', `Dir "${node.root}"; Dir::State::status "${node.root}/var/lib/dpkg/status";`);
  const env = { ...process.env, APT_CONFIG: join(node.root, 'apt.conf') };
  const { stdout } = await run('apt-get', ['--simulate', 'autoremove'], { env });
  expect(stdout).toContain(`Remv ${names[0]}`);
  expect(stdout).not.toContain(`Remv ${names[1]}`);
});

it.each([
  ['the EFI system partition', 'none', 'AB12-CD34'],
  ['a plain /boot', 'boot/efi', 'ryokan_places="$prefix"'],
])('writes a valid menu that records the trial in %s', async (_title, absent, place) => {
  const node = new TrialMachine();
  node.remove(absent);
  node.remove('lvm');
  await node.install(newKernel);
  await run('grub-script-check', [join(node.root, 'boot/grub/grub.cfg')]);
  expect(node.read('boot/grub/grub.cfg')).toContain(place);
  expect(node.read('boot/grub/grub.cfg')).toContain(`vmlinuz-${newKernel} ro panic=10 `);
});

describe('a machine without a trial', () => {
  it.each<[string, (node: TrialMachine) => unknown]>([
    ['select the kernel', () => vi.stubEnv('GRUB_DEFAULT', 'saved')],
    ['write neither', (node) => node.remove('boot/efi')],
    ['no longer installed', (node) => node.remove(`boot/vmlinuz-${oldKernel}`)],
  ])("leaves GRUB's choice alone, and warns: %s", async (reason, change) => {
    const node = new TrialMachine();
    change(node);
    await node.install(newKernel);
    expect(node.read('boot/grub/grub.cfg')).toMatch(/^#.*$/);
    const { consequences } = await dryRun(() => reportKernelChange(node.machine));
    expect(consequences.map(({ detail }) => String(detail))).toEqual([expect.stringContaining(reason)]);
  });

  it.each<[string, (node: TrialMachine) => void]>([
    ['Debian package', (node) => node.remove('usr/lib/ryokan')],
    ['does not boot with GRUB', (node) => node.write('proc/cmdline', 'initrd=\\initrd.img')],
    ['has not added', (node) => node.write('boot/grub/grub.cfg')],
    ['grub-reboot', (node) => node.write('boot/grub/grubenv', 'next_entry=1>2\n')],
  ])('warns only once a kernel is among the updates: %s', async (reason, change) => {
    const node = new TrialMachine();
    await node.updateGrub();
    expect(kernelTrial(node.machine, true)).toBeUndefined();
    change(node);
    expect(node.state()).toBeUndefined();
    expect(String(kernelTrial(node.machine, true)?.notice)).toContain(reason);
  });

  it('stops warning of a missing fallback once the remaining kernel has worked', async () => {
    const node = new TrialMachine();
    await node.updateGrub();
    node.remove(`boot/vmlinuz-${oldKernel}`);
    await node.install(newKernel);
    await node.start(newKernel);
    await node.watch();
    expect(kernelTrial(node.machine, true)).toBeUndefined();
  });

  it('warns if an update has overwritten the running kernel', async () => {
    const node = new TrialMachine();
    await node.install(oldKernel, 'rebuilt');
    expect(String(kernelTrial({ ...node.machine, bootTimeMs: 0 })?.notice)).toContain('overwritten');
  });
});
