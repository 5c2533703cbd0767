/** Pictures of every page and dialog in both languages, themes and widths, all checked: some ten minutes. */
process.env.RYOKAN_VARIANTS = 'all';
await import('../browser/pages.test.ts');

export {};
