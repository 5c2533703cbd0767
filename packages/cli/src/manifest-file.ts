/**
 * File format of the manifest. A command needs the details of only a few methods, and parsing all of them would take
 * 10 ms. The file is one JSON document, but the details of each method are on a line of their own, which is parsed on
 * first use.
 */
import type { CliManifest, CliMethod } from './manifest.ts';

type Details = Pick<CliMethod, 'params' | 'result'>;
type FirstLine = Omit<CliManifest, 'methods'> & {
  readonly methods: readonly Omit<CliMethod, keyof Details>[];
};

/** Spreading a method omits these getters. */
class LazyDetails implements Details {
  declare private readonly line: string;
  declare private parsed?: Details;

  constructor(line: string) {
    this.line = line;
  }

  get params(): Details['params'] {
    return this.parse().params;
  }

  get result(): Details['result'] {
    return this.parse().result;
  }

  private parse(): Details {
    this.parsed ??= JSON.parse(this.line.replace(/,$/, '')) as Details;
    return this.parsed;
  }
}

export function formatManifest(manifest: CliManifest): string {
  const methods = manifest.methods.map(({ params: _params, result: _result, ...method }) => method);
  const details = manifest.methods.map(({ params, result }) => JSON.stringify({ params, result }));
  const head = JSON.stringify({ ...manifest, methods } satisfies FirstLine).slice(0, -1);
  return `${head},"details":[\n${details.join(',\n')}\n]}`;
}

export function parseManifest(text: string): CliManifest {
  const lines = text.split('\n');
  const { version, defs, methods } = JSON.parse(`${lines[0]}]}`) as FirstLine;
  return {
    version,
    defs,
    methods: methods.map((method, index) => Object.assign(new LazyDetails(lines[index + 1] ?? ''), method)),
  };
}
