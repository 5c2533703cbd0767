/**
 * Loads the directory modules on demand, so that nodes without a directory realm never load the LDAP client.
 */
export const loadDirectoryModules = async () => ({
  ...(await import('./sync.ts')),
  ...(await import('./settings.ts')),
  ...(await import('./tls-findings.ts')),
});
