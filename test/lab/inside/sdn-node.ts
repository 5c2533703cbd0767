/** Does on one node of test/lab/sdn.test.ts what the daemon would do. The daemon itself is too slow under emulation. */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { interfacesPath } from '@ryokan/server/network/host/draft.ts';
import { checkInterfacesSyntax } from '@ryokan/server/network/host/syntax.ts';
import { compileNode, hostConflicts } from '@ryokan/server/network/sdn/compiler/compile.ts';
import { hostProblems } from '@ryokan/server/network/sdn/config/cluster-rules.ts';
import { describeProblem } from '@ryokan/server/network/sdn/config/problem.ts';
import type { SdnConfig } from '@ryokan/server/network/sdn/model.ts';
import { activatePlan } from '@ryokan/server/network/sdn/runtime/activate.ts';
import { appliedFile, readApplied } from '@ryokan/server/network/sdn/runtime/applied.ts';
import { readHostFacts } from '@ryokan/server/network/sdn/runtime/host-facts.ts';
import { withoutHarmlessErrors } from '@ryokan/server/network/sdn/runtime/reload.ts';
import { SdnTrial } from '@ryokan/server/network/sdn/runtime/trial.ts';
import { connectPort } from '@ryokan/server/network/tap.ts';

const [node = '', command, port = '', tag] = process.argv.slice(2);
const paths = dataPaths(join('/lab', node));

/** Compiles the configuration, and prints every complaint. */
async function check() {
  const input = JSON.parse(readFileSync('/lab/input.json', 'utf8')) as {
    config: SdnConfig;
    wireguardKeys: Record<string, string>;
  };
  const old = readApplied(paths.root);
  const facts = {
    ...(await readHostFacts(node, input.config, old.plan)),
    wireguardKeys: input.wireguardKeys,
  };
  const plan = compileNode(input.config, facts);
  for (const text of [...plan.problems.map((problem) => problem.text), ...hostConflicts(plan, facts)])
    console.log(String(text));
  for (const problem of hostProblems(input.config, facts)) console.log(String(describeProblem(problem)));
  return { old, plan };
}

/** Loads the configuration even after a complaint, and prints those of ifupdown2 too. */
async function apply(): Promise<void> {
  const { old, plan } = await check();
  const folder = join(paths.root, 'trial');
  for (const path of [folder, paths.run]) mkdirSync(path, { recursive: true });
  await appliedFile.write(folder, { ...old, nodeAddresses: ['192.0.2.1', '192.0.2.2', '192.0.2.3'], plan });
  const trial = new SdnTrial(folder);
  const reload = async (program: string, args: readonly string[]) => {
    const { code, stderr } = await run(program, args, { okCodes: [0, 1], timeout: 300_000 });
    process.stdout.write(withoutHarmlessErrors(stderr));
    return { failure: code === 0 ? '' : stderr, errors: '' };
  };
  await trial.load(reload).finally(() => trial.keep());
}

try {
  if (command === 'apply') await apply();
  else if (command === 'check') await check();
  else if (command === 'syntax')
    process.stdout.write(
      String((await checkInterfacesSyntax(interfacesPath(), readFileSync(interfacesPath(), 'utf8'))) ?? ''),
    );
  else if (command === 'activate') await activatePlan(paths, readApplied(paths.root));
  else await connectPort(port, { bridge: 'vmbr0', tag: Number(tag) }, true);
} catch (error) {
  console.log(`${node}: ${messageOf(error)}`);
}
