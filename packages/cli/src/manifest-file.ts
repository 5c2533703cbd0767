/**
 * File format of the manifest. A command needs the details of only a few methods, and parsing all of them would take
 * 10 ms. The file is one JSON document, whose first line has the command names. The list of methods and the details of
 * each method are on lines of their own, which are parsed on first use.
 */
import type { CliManifest, CliMethod } from './manifest.ts';

type Details = Pick<CliMethod, 'params' | 'result'>;
type FirstLine = Omit<CliManifest, 'defs' | 'methods'>;
type SecondLine = Pick<CliManifest, 'defs'> & {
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

export function formatManifest({ defs, methods, ...head }: CliManifest): string {
  const summaries = methods.map(({ params: _params, result: _result, ...method }) => method);
  const details = methods.map(({ params, result }) => JSON.stringify({ params, result }));
  const parts = [head, { defs, methods: summaries } satisfies SecondLine].map((part) =>
    JSON.stringify(part).slice(1, -1),
  );
  return `{${parts.join('\n,')}\n,"details":[\n${details.join(',\n')}\n]}`;
}

function parseMethods(text: string): Pick<CliManifest, 'defs' | 'methods'> {
  const [, second = '', , ...details] = text.split('\n');
  const { defs, methods } = JSON.parse(`{${second.slice(1)}}`) as SecondLine;
  return {
    defs,
    methods: methods.map((method, index) => Object.assign(new LazyDetails(details[index] ?? ''), method)),
  };
}

export function parseManifest(text: string): CliManifest {
  let parsed: ReturnType<typeof parseMethods> | undefined;
  const rest = () => (parsed ??= parseMethods(text));
  return {
    ...(JSON.parse(`${text.slice(0, text.indexOf('\n'))}}`) as FirstLine),
    get defs() {
      return rest().defs;
    },
    get methods() {
      return rest().methods;
    },
  };
}
