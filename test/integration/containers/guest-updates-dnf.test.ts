/** Updates a container with the real dnf and rpm. They are Debian's builds, so the container's apt is put aside. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type PatchSite, startPatchSite } from '../../support/containers/patch-site.ts';

const timeout = 600_000;
let site: PatchSite;

/** Without `noreplace`, rpm replaces a changed configuration file. */
const publish = (name: string, version: number) =>
  site.shell(
    'rpm',
    `cat >/tmp/spec <<'END'
Name: ${name}
Version: ${version}
Release: 1
Summary: test
License: none
BuildArch: noarch
%description
%install
mkdir -p %{buildroot}/etc; echo ${version} >%{buildroot}/etc/${name}.conf
%files
%config /etc/${name}.conf
END
rpmbuild -bb --nodeps -D '_rpmdir /srv/repo' -D '__os_install_post %{nil}' /tmp/spec; createrepo_c /srv/repo`,
  );

const advisory = `<updates><update type="security" status="final" from="test" version="1"><id>TEST-1</id><title>test</title>
<pkglist><collection><package name="notes" version="2" release="1" epoch="0" arch="noarch">
<filename>notes-2-1.noarch.rpm</filename></package></collection></pkglist></update></updates>`;

beforeAll(async () => {
  site = await startPatchSite('patch', ['dnf', 'rpm', 'createrepo-c']);
  await site.launch('rpm');
  await site.shell(
    'rpm',
    `mv /usr/bin/apt-get /usr/bin/apt-get.unused; mkdir -p /etc/dnf/vars /etc/yum.repos.d /srv/repo
    echo 1 >/etc/dnf/vars/releasever
    printf '[test]\\nname=test\\nbaseurl=file:///srv/repo\\ngpgcheck=0\\nskip_if_unavailable=1\\n' >/etc/yum.repos.d/test.repo`,
  );
  for (const name of ['notes', 'extra']) await publish(name, 1);
  await site.shell('rpm', 'dnf -y install notes extra; echo mine >/etc/notes.conf');
  for (const name of ['notes', 'extra']) await publish(name, 2);
}, 1_800_000);

afterAll(() => site?.stop(), timeout);

test('counts security updates only if the repository has advisories', { timeout }, async () => {
  expect(await site.ryokan('updates rpm --refresh')).toMatch(/pending +2 +unknown/);
  await site.shell(
    'rpm',
    `echo '${advisory}' >/tmp/updateinfo.xml; modifyrepo_c /tmp/updateinfo.xml /srv/repo/repodata`,
  );
  await site.ryokan('updates rpm --refresh');
  expect(await site.rowOf('rpm')).toMatchObject({ updates: 2, security: 1, packages: ['notes', 'extra'] });
});

test('installs the updates, and keeps a changed configuration file', { timeout }, async () => {
  await site.ryokan('update rpm');
  expect(await site.shell('rpm', 'cd /etc; cat notes.conf notes.conf.rpmnew extra.conf')).toBe(
    'mine\n2\n2\n',
  );
  expect(await site.rowOf('rpm')).toMatchObject({ state: 'current', updates: 0 });
});

test('reads a repository that dnf would skip as unknown', { timeout }, async () => {
  await site.shell('rpm', 'mv /srv/repo /srv/gone');
  expect((await site.attempt('updates rpm --refresh')).stdout).toMatch(/rpm +unknown +unknown/);
});
