/** Checks and takes screenshots of every page and dialog in both languages, themes and widths. */
process.env.RYOKAN_VARIANTS = 'all';
await import('../browser/pages.test.ts');

export {};
