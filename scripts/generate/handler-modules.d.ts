/**
 * Virtual module with all modules in packages/server/src/api/handlers. generated-files.ts creates it while
 * bundling.
 */
declare module 'ryokan:handlers' {
  export const modules: ReadonlyArray<Readonly<Record<string, unknown>>>;
}
