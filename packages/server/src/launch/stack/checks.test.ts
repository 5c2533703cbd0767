import { describe, expect, it } from 'vitest';
import { probeResultOf } from '../../guests/stack/check.ts';
import { errorSummary } from '../../guests/stack/commands.ts';
import { parseStackState, stackProblem } from '../../guests/stack/containers.ts';
import { hubMirrorsIn, mergeSettings } from './engine.ts';
import { findingsOf, type GuestFacts } from './findings.ts';
import { parseProject } from './model.ts';
import { reachablePorts, runsOf } from './ports.ts';
import { volumeFindings } from './volumes.ts';

function projectOf(services: object, stderr = '', rest = {}) {
  const project = parseProject(JSON.stringify({ name: 'stack', services, ...rest }), stderr);
  if (!project) throw new Error('the project was not understood');
  return project;
}

const noFacts: GuestFacts = {
  missingPaths: new Set(),
  brokenLinks: new Set(),
  usedPorts: new Map(),
  networks: [],
};
const bind = (source: string, target: string) => ({ type: 'bind', source, target });
const port = (published: string, rest = {}) => ({ target: 80, published, protocol: 'tcp', ...rest });

describe('the checks before the start', () => {
  it('name each unset variable once', () => {
    const warning = (name: string) =>
      `level=warning msg="The \\"${name}\\" variable is not set. Defaulting"\n`;
    const project = projectOf({}, ['DATA', 'TZ', 'DATA'].map(warning).join(''));
    expect(findingsOf(project, noFacts).map(String)).toEqual([expect.stringContaining('empty: DATA, TZ.')]);
  });

  it('name missing files, folders and devices, but not the data folders of the project', () => {
    const volumes = [
      bind('/srv/stack/a$$b.conf', '/etc/a.conf'),
      bind('/srv/stack/data', '/data'),
      bind('/srv/stack/conf', '/etc/nginx/conf.d'),
      bind('/mnt/photos', '/photos'),
    ];
    const missingPaths = new Set(['/srv/stack/a$b.conf', '/dev/dri', ...volumes.map(({ source }) => source)]);
    const project = projectOf({ web: { volumes, devices: ['/dev/dri:/dev/dri'] } });
    expect(findingsOf(project, { ...noFacts, missingPaths }).map(String)).toEqual([
      expect.stringContaining('place: ./a$b.conf. '),
      expect.stringMatching(/there: \/mnt\/photos$/),
      expect.stringContaining('devices: /dev/dri. '),
    ]);
  });

  it('name a path with backslashes, even if Docker has created it', () => {
    const project = projectOf({ web: { volumes: [bind('/srv/stack/.\\data', '/d')] } });
    expect(findingsOf(project, noFacts).map(String)).toEqual([
      expect.stringContaining('.\\data. Use slashes'),
    ]);
  });

  it('name an anonymous volume that another mount replaces, unless that mount is the same volume', () => {
    const name = 'a'.repeat(64);
    const web = { volumes: [{ type: 'volume', source: 'data', target: '/data' }] };
    const findingsWith = (data: object) =>
      volumeFindings(projectOf({ web }, '', { volumes: { data } }), [
        { service: 'web', replica: 1, name, target: '/data' },
      ]);
    expect(String(findingsWith({ name: 'stack_data' }))).toContain(`name: ${name}`);
    expect(findingsWith({ name, external: true })).toEqual([]);
  });

  it('name a port that two services publish, unless their addresses differ', () => {
    const project = projectOf({
      a: { ports: [port('80'), port('81', { host_ip: '127.0.0.1' })] },
      b: { ports: [port('80'), port('81', { host_ip: '127.0.0.2' }), port('80', { protocol: 'udp' })] },
    });
    expect(findingsOf(project, noFacts).map(String)).toEqual([expect.stringMatching(/start: 80\/tcp$/)]);
    expect(reachablePorts(project)).toEqual(['80/tcp', '80/udp']);
  });

  it('name the program that has a port in the guest', () => {
    const facts = { ...noFacts, usedPorts: new Map([['tcp :22', 'sshd']]) };
    expect(String(findingsOf(projectOf({ git: { ports: [port('22')] } }), facts))).toContain('22/tcp (sshd)');
  });

  it('name a subnet that overlaps the LAN', () => {
    const networks = { back: { ipam: { config: [{ subnet: '192.168.0.0/16' }] } } };
    const facts = { ...noFacts, networks: ['default', '192.168.1.0/24'] };
    expect(String(findingsOf(projectOf({}, '', { networks }), facts))).toContain('reach: 192.168.0.0/16');
  });

  it('leave the text of .env out of an error', () => {
    expect(errorSummary('failed to read .env: line 2: unterminated quoted value "secret\n')).not.toContain(
      'secret',
    );
  });
});

it('forwards consecutive ports as one range', () => {
  const ports = [8001, 8000, 8001, 9000].map((port) => ({ port, proto: 'tcp' as const }));
  expect(runsOf([{ port: 9001, proto: 'udp' }, ...ports]).map(Object.values)).toEqual([
    [8000, 'tcp', 2],
    [9000, 'tcp', 1],
    [9001, 'udp', 1],
  ]);
});

describe("Docker's settings", () => {
  it('follow the node, except where the user has changed them', () => {
    const given = { proxies: 'old', 'log-driver': 'json-file', mirror: 'gone' };
    const present = { ...given, 'log-driver': 'journald', debug: true };
    const merged = mergeSettings(present, given, { proxies: 'new', 'log-driver': 'json-file' });
    expect(merged).toEqual({ proxies: 'new', 'log-driver': 'journald', debug: true });
  });

  it("take only Docker Hub's mirrors from registries.conf", () => {
    const text = `# [[registry]]
[[registry]]
location = "quay.io"
[[registry.mirror]]
location = "other.example"
[[registry]]
prefix = "docker.io"
location = "registry-1.docker.io"
  [[registry.mirror]]
  location = "cache.example:5000" # nearby
  insecure = true`;
    expect(hubMirrorsIn(text)).toEqual([{ location: 'cache.example:5000', isInsecure: true }]);
  });
});

describe('the health of a stack', () => {
  const problemWith = (...containers: [name: string, state: string, status: string, restarts?: number][]) => {
    const list = containers.map(([name, State, Status]) => {
      return {
        Id: name,
        Names: [`/${name}`],
        Image: 'a',
        State,
        Status,
        Ports: null,
        Labels: { 'com.docker.compose.service': name },
      };
    });
    const defined = ['web', ...containers.flatMap(([name]) => (name === 'migrate' ? name : []))].map(
      (name) => ({
        name,
        image: 'a',
        isLasting: name === 'web',
      }),
    );
    // There is no record of a start, as after a launch that has failed.
    const lines = ['', JSON.stringify(defined), JSON.stringify(list)];
    const counts = containers.map(([name, , , restarts = 0]) => `${name} ${restarts}`);
    const state = parseStackState([...lines, ...counts].join('\n'));
    return String(state && (stackProblem(state) ?? 'healthy'));
  };

  it('accepts a job that has completed', () => {
    expect(
      problemWith(['web', 'running', 'Up 2 hours'], ['migrate', 'exited', 'Exited (0) 2 hours ago']),
    ).toBe('healthy');
  });

  it.each([
    ['exited', 'Exited (0) 1 second ago', 'has exited (exit code 0)'],
    ['restarting', 'Restarting (1) 2 seconds ago', 'keeps exiting (exit code 1)'],
    ['running', 'Up 5 minutes (unhealthy)', 'fails its health check'],
    ['running', 'Up 1 second (health: starting)', 'has not passed'],
    ['paused', 'Up 5 minutes (Paused)', 'is not running'],
  ])('fails for a server that is %s: %s', (state, status, reason) => {
    expect(problemWith(['web', state, status])).toContain(reason);
  });

  it.each([
    ['Up 11 seconds', 3, 'has been restarted 3 times'],
    ['Up 11 seconds (healthy)', 3, 'has been restarted 3 times'],
    ['Up 11 seconds', 1, 'healthy'],
    ['Up About a minute', 9, 'healthy'],
  ])('judges a service that is %s after %i restarts', (status, restarts, verdict) => {
    expect(problemWith(['web', 'running', status, restarts])).toContain(verdict);
  });

  it.each([
    { status: 'Up 3 seconds', runs: [], outcome: 'pending' },
    { status: 'Up 3 seconds (healthy)', runs: [], outcome: 'pass' },
    { status: 'Up 25 seconds', runs: [], outcome: 'pass' },
    { status: 'Up 25 seconds', runs: [30], outcome: 'pending' },
    { status: 'Up 11 seconds', runs: [12, 12, 12], outcome: 'fail' },
    { status: 'Up About a minute', runs: [90, 90, 90], outcome: 'fail' },
    { status: 'Up 4 minutes (healthy)', runs: [9e6, 300, 300], outcome: 'fail' },
    { status: 'Up 3 minutes', runs: [90, 90, 90], outcome: 'pass' },
    { status: 'Up About a minute', runs: [1, 2, 4, 8], outcome: 'pass' },
    { status: 'Up 5 seconds', runs: [86_400, 86_400, 86_400], outcome: 'pending' },
  ])('is $outcome for a service that is $status after runs of $runs s', ({ status, runs, outcome }) => {
    const web = { Id: 'a', Names: [], Image: 'a', State: 'running', Status: status, Ports: null, Labels: {} };
    let seconds = 0;
    const starts = [0, ...runs].map((run, restarts) => {
      seconds += run;
      return `a ${restarts} ${new Date(seconds * 1000).toISOString()}`;
    });
    const state = parseStackState(['', '', JSON.stringify([web]), ...starts].join('\n'));
    expect(state && probeResultOf(state, false).outcome).toBe(outcome);
  });

  it('does not pass while the launch has not started a service yet', () => {
    const outcomeOf = (isBeingChanged: boolean) =>
      probeResultOf({ containers: [], record: undefined }, isBeingChanged).outcome;
    expect([outcomeOf(true), outcomeOf(false)]).toEqual(['fail', 'pass']);
  });

  it('ignores the stopped container of a profile that has been turned off', () => {
    expect(
      problemWith(['web', 'running', 'Up 2 hours'], ['debug', 'exited', 'Exited (143) 2 hours ago']),
    ).toBe('healthy');
  });

  it('fails if a service has no container', () => {
    expect(problemWith(['db', 'running', 'Up 2 hours'])).toContain("'web' has no container");
  });

  it('fails if the first start has created no container', () => {
    const state = parseStackState('\n[{"name":"web","image":"a","isLasting":true}]\n[]\n');
    expect(String(state && stackProblem(state))).toContain("'web' has no container");
  });
});
