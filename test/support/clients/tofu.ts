/**
 * Runs a Terraform provider with OpenTofu. The providers are not part of the repository. `PROVIDER_DIR` contains the
 * program of one provider, or the folders `bpg` and `telmate` with one each. `TOFU` is the path of OpenTofu if it is
 * not in `PATH`.
 */
import { existsSync, readFileSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { readDirOrEmpty } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect } from 'vitest';
import { projectRoot } from '../node/node.ts';

const fixtures = join(projectRoot, 'test/fixtures/terraform');
const { PROVIDER_DIR: providerDir, TOFU, PATH = '' } = process.env;
const tofu =
  TOFU ??
  PATH.split(':')
    .map((folder) => join(folder, 'tofu'))
    .find(existsSync);
export const stepTimeoutMs = 900_000;

const modules = {
  bpg: 'github.com/bpg/terraform-provider-proxmox',
  telmate: 'github.com/Telmate/terraform-provider-proxmox',
};
type Provider = keyof typeof modules;
type Stage = 1 | 2;

/** Both programs have the same name, so they are told apart by the Go module that they were built from. */
function providerFolder(name: Provider): string | undefined {
  if (providerDir === undefined) return undefined;
  return [resolve(providerDir, name), resolve(providerDir)].find((folder) =>
    readDirOrEmpty(folder).some(
      (file) =>
        file.startsWith('terraform-provider-proxmox') &&
        readFileSync(join(folder, file)).includes(modules[name]),
    ),
  );
}

/** The part of `tofu show -json` that describes the planned changes. */
interface Plan {
  readonly resource_changes: readonly {
    readonly address: string;
    readonly change: Record<'before' | 'after', Record<string, unknown> | null>;
  }[];
}

/** Returns each attribute that the plan changes, as `type.name.attribute`. */
function changedAttributes(plan: Plan): string[] {
  return plan.resource_changes.flatMap(({ address, change: { before, after } }) =>
    Object.keys({ ...before, ...after })
      .filter((key) => !isDeepStrictEqual(before?.[key], after?.[key]))
      .map((key) => `${address}.${key}`),
  );
}

/** Returns the reason if the provider cannot run on this machine. */
export function missingProgram(provider: Provider): string | undefined {
  if (!providerFolder(provider)) return 'PROVIDER_DIR does not contain it';
  return tofu ? undefined : 'OpenTofu was not found; set TOFU';
}

/** Each configuration is a folder in test/fixtures/terraform. */
export class Tofu {
  private constructor(
    private readonly folder: string,
    private readonly env: NodeJS.ProcessEnv,
  ) {}

  /** Copies the configurations to `folder`. */
  static async create(provider: Provider, folder: string, variables: Record<string, string>): Promise<Tofu> {
    await cp(fixtures, folder, { recursive: true });
    const settings = join(folder, 'tofurc');
    await writeFile(
      settings,
      `provider_installation {\n  dev_overrides { "${provider}/proxmox" = "${providerFolder(provider)}" }\n}\n`,
    );
    return new Tofu(folder, {
      PATH,
      HOME: folder,
      TF_CLI_CONFIG_FILE: settings,
      CHECKPOINT_DISABLE: '1',
      ...Object.fromEntries(Object.entries(variables).map(([key, value]) => [`TF_VAR_${key}`, value])),
    });
  }

  apply(configuration: string, stage: Stage): Promise<string> {
    return this.step(configuration, stage, ['apply', '-auto-approve']);
  }

  destroy(configuration: string): Promise<string> {
    return this.step(configuration, 2, ['destroy', '-auto-approve']);
  }

  /** Fails if the plan changes an attribute that is not in `ignored`. */
  async expectEmptyPlan(configuration: string, stage: Stage, ignored: readonly string[] = []): Promise<void> {
    const { output, changed } = await this.plan(configuration, stage);
    expect(
      changed.filter((attribute) => !ignored.includes(attribute)),
      output,
    ).toEqual([]);
  }

  /** Plans the imports in `imports.txt` into an empty state. */
  async planImport(configuration: string): Promise<{ output: string; changed: string[] }> {
    const copy = `${configuration}-import`;
    await cp(join(fixtures, configuration), join(this.folder, copy), { recursive: true });
    const lines = (await readFile(join(fixtures, configuration, 'imports.txt'), 'utf8')).trim().split('\n');
    const blocks = lines.map((line) => {
      const [address, id = ''] = line.split(' ');
      return `import {\n  to = ${address}\n  id = "${id.replace('NODE', this.env.TF_VAR_node ?? '')}"\n}\n`;
    });
    await writeFile(join(this.folder, copy, 'imports.tf'), blocks.join(''));
    return this.plan(copy, 2);
  }

  private async plan(configuration: string, stage: Stage) {
    const file = join(this.folder, 'plan');
    const output = await this.step(configuration, stage, ['plan', `-out=${file}`]);
    const show = [`-chdir=${join(this.folder, configuration)}`, 'show', '-json', file];
    const { stdout } = await run(tofu ?? '', show, { env: this.env });
    return { output, changed: changedAttributes(JSON.parse(stdout) as Plan) };
  }

  /** Runs OpenTofu and returns its output. Rejects with the output if it fails. */
  private async step(configuration: string, stage: Stage, args: readonly string[]): Promise<string> {
    const result = await run(
      tofu ?? '',
      [`-chdir=${join(this.folder, configuration)}`, ...args, '-no-color', '-input=false'],
      { env: { ...this.env, TF_VAR_stage: String(stage) }, okCodes: [0, 1], timeout: stepTimeoutMs },
    );
    expect(result.code, result.stdout + result.stderr).toBe(0);
    return result.stdout;
  }
}
