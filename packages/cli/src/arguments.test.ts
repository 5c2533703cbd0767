import { describe, expect, it } from 'vitest';
import { assertRequiredParams, parseArguments } from './arguments.ts';
import { commandOf } from './command.ts';
import { UsageError } from './errors.ts';
import { testManifest } from './test-support.ts';

const { manifest } = testManifest();

function parse(command: string, ...argv: string[]) {
  const method = manifest.methods.find((candidate) => candidate.command === command);
  if (!method) throw new Error(`no ${command}`);
  const spec = commandOf(manifest, method);
  const parsed = parseArguments(spec, argv);
  assertRequiredParams(spec, parsed);
  return parsed;
}

describe('options', () => {
  it('accepts a value after a space or =, with one or two dashes', () => {
    for (const argv of [['--memory', '64'], ['--memory=64'], ['-memory', '64'], ['-memory=64']]) {
      expect(parse('qm create', '100', ...argv).params).toEqual({ vmid: '100', memory: '64' });
    }
  });

  it('splits an option at the first = only', () => {
    expect(parse('qm create', '100', '--net0=virtio,bridge=vmbr0').params.net0).toBe('virtio,bridge=vmbr0');
  });

  it.each(['--constructor', '--__proto__'])('reports %s as an unknown option', (option) => {
    expect(() => parse('qm create', '100', option, '1')).toThrow('unknown option');
  });

  it('accepts only valid indexes of a numbered option', () => {
    expect(parse('qm create', '100', '--net3', 'virtio').params).toEqual({ vmid: '100', net3: 'virtio' });
    expect(() => parse('qm create', '100', '--net4', 'virtio')).toThrow("unknown option '--net4'");
    expect(() => parse('qm create', '100', '--net01', 'virtio')).toThrow("unknown option '--net01'");
    expect(() => parse('qm create', '100', '--net[n]', 'virtio')).toThrow('unknown option');
  });

  it('parses a boolean as a bare flag, with a value and with a no- prefix', () => {
    const onboot = (...argv: string[]) => parse('qm create', ...argv).params.onboot;
    expect(onboot('100', '--onboot')).toBe('1');
    expect(onboot('--onboot', '100')).toBe('1');
    expect(onboot('100', '--onboot', '0')).toBe('0');
    expect(onboot('100', '--onboot=no')).toBe('0');
    expect(onboot('100', '--no-onboot')).toBe('0');
    expect(onboot('100', '--onboot=maybe')).toBe('maybe');
    expect(() => onboot('100', '--no-onboot=1')).toThrow('takes no value');
  });

  it('collects a repeated list option and rejects other repeated options', () => {
    expect(parse('qm create', '100', '--tags', 'a', '--tags', 'b').params.tags).toEqual(['a', 'b']);
    expect(() => parse('qm create', '100', '--memory', '1', '--memory', '2')).toThrow('more than once');
  });

  it('accepts a value that starts with a dash unless it is a known option', () => {
    expect(parse('qm set', '100', '--description', '-x').params.description).toBe('-x');
    expect(() => parse('qm set', '100', '--description', '--memory', '3')).toThrow(
      "'--description' needs a value",
    );
    expect(() => parse('qm set', '100', '--description')).toThrow("'--description' needs a value");
  });

  it('prompts for a password option that has no value', () => {
    expect(parse('qm create', '100', '--cipassword', '--onboot').prompts).toEqual(['cipassword']);
    expect(parse('qm create', '100', '--cipassword', 'x').params.cipassword).toBe('x');
  });

  it('separates common options from method parameters', () => {
    const parsed = parse('qm create', '100', '--output-format', 'json', '-q', '--data', '/d');
    expect(parsed.options).toEqual({ 'output-format': 'json', quiet: '1', data: '/d' });
    expect(parsed.params).toEqual({ vmid: '100' });
  });

  it('accepts any unique prefix of an option name, ignoring case', () => {
    expect(parse('qm create', '100', '-mem', '64', '--CIPASS=x', '--no-onb').params).toEqual({
      vmid: '100',
      memory: '64',
      cipassword: 'x',
      onboot: '0',
    });
    expect(parse('qm create', '100', '--output-f', 'json').options).toEqual({ 'output-format': 'json' });
    expect(() => parse('qm create', '100', '--net', 'virtio')).toThrow(
      "option '--net' is ambiguous: --net0, --net1, --net2, --net3",
    );
    // An abbreviated option name that follows another option is treated as that option's value.
    expect(parse('qm set', '100', '--description', '--mem').params.description).toBe('--mem');
  });

  it('suggests the closest option for a typo', () => {
    expect(() => parse('qm create', '100', '--memroy', '1')).toThrow('did you mean --memory?');
  });
});

describe('positional arguments', () => {
  it('assigns arguments to parameters in order', () => {
    expect(parse('qm disk resize', '100', 'scsi0', '+1G').params).toEqual({
      vmid: '100',
      disk: 'scsi0',
      size: '+1G',
    });
  });

  it('collects the remaining arguments into a trailing list parameter', () => {
    expect(parse('qm guest exec', '100', '--', 'ls', '-l', '/').params.command).toEqual(['ls', '-l', '/']);
  });

  it('accepts a positional parameter as an option, but not in both forms at once', () => {
    expect(parse('qm create', '--vmid', '100').params).toEqual({ vmid: '100' });
    expect(() => parse('qm create', '--vmid', '100', '101')).toThrow('both by position and as an option');
  });

  it('reports missing and extra arguments', () => {
    expect(() => parse('qm disk resize', '100')).toThrow('missing: <disk> <size>');
    expect(() => parse('qm create', '100', '101', '102')).toThrow('too many arguments: 101 102');
    expect(() => parse('qm create')).toThrow(UsageError);
  });
});
