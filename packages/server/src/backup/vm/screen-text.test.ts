import { expect, it } from 'vitest';
import { showsText } from './screen-text.ts';

const screen = 'Debian GNU/Linux 12 web ttyl\n\nweb login:\n_\n\nBl0S  boot—order\n';

it.each(['login:', 'WEB Login: ', 'web tty1 web', 'BIOS boot-order'])('finds %j on the screen', (wanted) => {
  expect(showsText(screen, wanted)).toBe(true);
});

it.each(['password:', 'login: web', 'web2 login:'])('does not find %j on the screen', (wanted) => {
  expect(showsText(screen, wanted)).toBe(false);
});
