/**
 * Runs `ryokan up` and `ryokan serve`. They are a program of their own, because the code of the other commands is
 * eight times as large, and loading it would delay every start.
 */
import { serve } from '../commands/serve.ts';
import { up } from '../commands/up.ts';
import { assertRoot, runMain } from '../terminal.ts';

runMain(async ([name = '', ...args]) => {
  assertRoot(name);
  return name === 'serve' ? serve(args) : up(args);
});
