import { expect, it } from 'vitest';
import { hideCredentials } from './url-credentials.ts';

it.each([
  ['https://dl.example/aB3dE6gH9jK2mN5p/team/deb trixie', 'https://dl.example/***/team/deb trixie'],
  ["'https://dl.example/0a1b2c3d-0a1b-4c2d-8e3f-0a1b2c3d4e5f'", "'https://dl.example/***'"],
  ['https://token@dl.example/deb?key=abc main', 'https://***@dl.example/deb?*** main'],
  ['http://a.example/20260101T000000Z/non-free-firmware/binary-amd64', undefined],
  ['https://dl.example?key=abc', 'https://dl.example?***'],
  ['https://dl.example/a.iso#key=abc', 'https://dl.example/a.iso#***'],
  ['https://me:a#b?c@d@dl.example/', 'https://***@dl.example/'],
])('hides only the access token in %s', (text, shown) => {
  expect(hideCredentials(text)).toBe(shown ?? text);
});

it.each([
  'bot123456:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw',
  'bot123456%3AAAHdqTcvCH1vGWJx',
  'user:hunter2hunter2',
  'eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.Sf-lK_xw',
  'v1.0a1b2c3d-0a1b-4c2d-8e3f-012345678901',
  'a.iso;jsessionid=1A530637289A03B0',
  's!AkP3x9Qm2LzT7w',
  'v1.aB3dE6g-H9jK2m_N5pQ8rS',
  'yxcFKRWBJqYYzp4',
])('hides the path segment %s', (token) => {
  expect(hideCredentials(`(https://a.example/${token}/get/${token}).`)).toBe(
    '(https://a.example/***/get/***).',
  );
});

it.each([
  'debian-13.1.0-amd64-netinst.iso',
  'Rocky-9-GenericCloud-Base-9.6-20250531.0.x86_64.qcow2',
  'Win11_24H2_EnglishInternational_x64.iso',
  'Windows%20Server%202025.iso',
  'libssl3t64_3.5.1-1%2bdeb13u1_amd64.deb',
  'core:/stable:/v1.30/deb',
])('keeps the name %s', (name) => {
  expect(hideCredentials(`https://a.example/${name}`)).toBe(`https://a.example/${name}`);
});
