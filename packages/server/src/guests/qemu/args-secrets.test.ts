import { expect, test } from 'vitest';
import { withoutArgsValues } from './args-secrets.ts';

test.each([
  ['-object secret,id=s0,data=ab,hunter2', "Invalid parameter 'hunter2'", "Invalid parameter '**********'"],
  [
    '-drive file=iscsi://u%hunter2@san/0',
    "Could not open 'iscsi://u%hunter2@san/0'",
    "Could not open '**********'",
  ],
  ['-fw_cfg name=opt/a,string=pw hunter2', "Could not open 'hunter2'", "Could not open '**********'"],
  [`-object '{"qom-type":"secret","data":"hunter2"}'`, 'bad value hunter2', 'bad value **********'],
  ['-object secret,id=s0,bogus=1', "secret: Invalid parameter 'bogus'", "secret: Invalid parameter 'bogus'"],
])('masks the values of %s in a message of QEMU', (args, message, expected) => {
  expect(withoutArgsValues(message, args)).toBe(expected);
});
