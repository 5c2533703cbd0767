/** Runs the demo of `ryokan up --demo`. The argument is the data folder. */
import { runDemo } from '../demo.ts';
import { pathsOf } from '../node-settings.ts';
import { runMain } from '../terminal.ts';

runMain(([data]) => runDemo(pathsOf(data)));
