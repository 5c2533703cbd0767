/**
 * Checks and takes screenshots of every page and dialog in both languages, themes and widths. Takes about ten
 * minutes.
 */
process.env.RYOKAN_VARIANTS = 'all';
await import('../browser/pages.test.ts');

export {};
