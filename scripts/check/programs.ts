/**
 * Checks the programs that the product and its tests run against the lists of Debian packages.
 * packaging/programs.txt records which package provides each program, so the check needs neither the program
 * nor dpkg. If a program is installed, its entry is verified against dpkg.
 */

/**
 * Maps program names to packages, as in packaging/programs.txt. `-` marks a program that does not run on the
 * node itself.
 */
export type ProgramPackages = ReadonlyMap<string, string>;

export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

export interface PackageLists {
  /** Packages in packaging/debian-packages.txt. */
  readonly node: ReadonlySet<string>;
  /** Packages in test/packages.txt. */
  readonly tests: ReadonlySet<string>;
  /** Packages in packaging/iso/node-packages.txt, which only the installer may rely on. */
  readonly iso?: ReadonlySet<string>;
}

/** Packages that every Debian system has, namely the Essential ones and apt. */
const basePackages = new Set(
  '- apt base-files bash bsdutils coreutils dash debianutils diffutils dpkg findutils grep gzip hostname libc-bin perl-base sed tar util-linux'.split(
    ' ',
  ),
);

/** Shell keywords and builtins, and Ryokan's own commands. */
const ignoredCommands = new Set(
  'alias break case cd continue do done echo elif else esac eval exec exit export false fi for function if in kill local printf read readonly return set shift source test then times trap true type ulimit umask unset until wait while ryokan qm pct pvesh pvesm pveum pvecm pvenode pveam vzdump node'.split(
    ' ',
  ),
);

/** Parses lines of the form `package: program program …`. `#` starts a comment. */
export function readProgramPackages(text: string): ProgramPackages {
  const rows = text.split('\n').flatMap((line) => {
    const [name = '', programs = ''] = line.replace(/#.*/, '').split(':');
    return programs
      .trim()
      .split(/\s+/)
      .map((program) => [program, name.trim()] as const);
  });
  return new Map(rows);
}

const isProgramName = (name: string): boolean =>
  /^[a-z][a-z0-9_.+-]*$/.test(name) && !ignoredCommands.has(name);

/**
 * Returns the programs that a source file runs. Recognizes calls such as `run('qemu-img', …)`, shell scripts
 * in `['sh', '-c', …]` and absolute paths such as '/usr/sbin/slapd'.
 */
export function startedPrograms({ text }: SourceFile): Set<string> {
  const found = new Set<string>();
  const add = (name = '') => {
    const base = name.replace(/^(?:\/usr)?\/s?bin\//, '');
    if (isProgramName(base)) found.add(base);
  };
  const calls =
    /(?<![\w.])(?:run|launch(?=\([^,)]+,)|spawn|spawnSync|execFile|execFileSync|sandboxed)\(\s*'([^'\s]+)'\s*[,)]\s*(?!`)/g;
  for (const [, name] of text.matchAll(calls)) add(name);
  for (const [, name] of text.matchAll(/'((?:\/usr)?\/s?bin\/[\w.+-]+)'/g)) add(name);
  for (const script of scriptsIn(text)) for (const name of commandsIn(script)) add(name);
  return found;
}

/** Returns the shell scripts in a source file, which are the string literals that follow `'-c',`. */
function scriptsIn(text: string): string[] {
  const scripts = /'(?:-\w*c)',\s*(?:'((?:[^'\\\n]|\\.)*)'|`((?:[^`\\]|\\.)*)`|"((?:[^"\\\n]|\\.)*)")/g;
  return [...text.matchAll(scripts)].map(
    ([, single, template, double]) => single ?? template ?? double ?? '',
  );
}

/** Returns the first word of each command in a shell script. */
export function commandsIn(script: string): string[] {
  return script
    .replaceAll('\\n', '\n')
    .split(/\n|&&|\|\|?|;|&(?!\d)|\$\(|\(|\b(?:then|do|else|if|while|exec|!)\s/)
    .map((part) => /^\s*(?:\w+=\S*\s+)*([a-z/][\w./+-]*)(?=\s|\)|$)/.exec(part)?.[1] ?? '')
    .filter(Boolean);
}

/**
 * Returns the entries of programs.txt that contradict dpkg. `search` is the output of `dpkg-query --search`,
 * with one `package: /path` per line.
 */
export function wrongRecords(owners: ProgramPackages, search: string): string[] {
  return search.split('\n').flatMap((line) => {
    const [, owner = '', program = ''] =
      /^([a-z0-9.+-]+)(?::\w+)?(?:, .*)?: \/\S*\/([^/\s]+)$/.exec(line) ?? [];
    const recorded = owners.get(program);
    return recorded === undefined || recorded === '-' || recorded === owner
      ? []
      : [`packaging/programs.txt says that ${recorded} has '${program}', but ${owner} does`];
  });
}

/**
 * Returns one message for each program whose package is unknown or missing from the relevant package list.
 */
export function missingProgramPackages(
  files: readonly SourceFile[],
  owners: ProgramPackages,
  lists: PackageLists,
): string[] {
  const problems = new Map<string, string>();
  for (const file of files) {
    const isTest = /\.test\.tsx?$|\/testing\/|^(?:test|bench|scripts\/test|packages\/web\/test)\//.test(
      file.path,
    );
    const optional = isTest
      ? lists.tests
      : file.path.startsWith('packages/installer/')
        ? lists.iso
        : undefined;
    for (const program of startedPrograms(file)) {
      const owner = owners.get(program);
      const isListed =
        owner !== undefined && (basePackages.has(owner) || lists.node.has(owner) || optional?.has(owner));
      if (isListed || problems.has(program)) continue;
      const list = isTest ? 'test/packages.txt' : 'packaging/debian-packages.txt';
      problems.set(
        program,
        owner === undefined
          ? `${file.path} starts '${program}', and packaging/programs.txt does not say which package has it ('dpkg -S' does)`
          : `${file.path} starts '${program}' of the package ${owner}, which is not in ${list}`,
      );
    }
  }
  return [...problems.values()];
}
