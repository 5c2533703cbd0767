/**
 * Keeps excluded files out of the temporary copy of a container. The filter may let an excluded file through, but must
 * never omit one that belongs in the backup, so patterns that tar could interpret differently are not applied.
 */
import { type ExcludeRule, isExcluded } from '../changes/pxar-exclude.ts';

/** Rules, and the folder below which they apply. Like all paths here, it is a Latin-1 string, and '' is the root. */
export interface RuleSet {
  readonly folder: string;
  readonly rules: readonly ExcludeRule[];
}

/** Bounds the time per file, because a container controls its `.pxarexclude` files. */
const maxRules = 1000;

export class CopyFilter {
  private readonly applied: { readonly prefix: string; readonly rule: ExcludeRule }[] = [];

  /** `patterns` are those of the backup, which the `.pxarexclude` files in `own` cannot override. */
  constructor(patterns: readonly ExcludeRule[], own: readonly RuleSet[] = []) {
    this.add({ folder: '', rules: patterns });
    const overriding = own.filter(({ rules }) => rules.some((rule) => rule.includes));
    for (const set of own)
      if (!overriding.some((other) => other !== set && other.folder.startsWith(prefixOf(set.folder))))
        this.add(set);
  }

  /** Checks only the path itself, and not the folders above it. */
  matches(path: string, isFolder: boolean): boolean {
    return (
      path !== '' &&
      this.applied.some(({ prefix, rule }) => path.startsWith(prefix) && isExcluded([rule], path, isFolder))
    );
  }

  omits(path: string, isFolder: boolean): boolean {
    const slash = path.lastIndexOf('/');
    return this.matches(path, isFolder) || (slash > 0 && this.omits(path.slice(0, slash), true));
  }

  private add({ folder, rules }: RuleSet): void {
    const prefix = prefixOf(folder);
    // A `!` rule may include again what the rules before it exclude.
    for (const rule of rules.slice(rules.findLastIndex(({ includes }) => includes) + 1)) {
      if (this.applied.length >= maxRules) return;
      if (!rule.tokens.every(isPortable) || /^$|^\/|\/$|\*\*\*|\0/.test(rule.tokens.join(''))) continue;
      this.applied.push({ prefix, rule });
    }
  }
}

const prefixOf = (folder: string): string => folder && `${folder}/`;

const isPortable = (token: string): boolean =>
  !token.startsWith('[') || /^\[[!^]?(?:\w(?:-\w)?)+\]$/.test(token);
