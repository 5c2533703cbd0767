/**
 * Reloads the page if the node now serves another build, in which the files that this page asks for no longer
 * exist. Does nothing if the node is unreachable or has the same build, so it cannot cause a reload loop.
 */
export async function reloadAfterUpgrade(): Promise<void> {
  // The name of the entry script contains a hash that covers the whole build.
  const entry = document.querySelector('script[type=module][src]')?.getAttribute('src');
  const response = await fetch('/', { cache: 'no-store' }).catch(() => undefined);
  if (entry && response?.ok && !(await response.text()).includes(entry)) location.reload();
}
