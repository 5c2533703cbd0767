/** Parses OCI image references in the forms that users paste. */

/**
 * An image reference, such as repository `registry.example.com:5000/team/app` with tag `1.0`. A missing part
 * is ''.
 */
export interface OciReference {
  readonly repository: string;
  readonly tag: string;
}

/**
 * Parses an image reference. Also accepts a `docker pull` command or a URL, by dropping everything before the
 * registry name.
 */
export function parseReference(text: string): OciReference {
  const plain = text
    .trim()
    .replace(/^(?:docker|podman)\s+pull\s+/, '')
    .replace(/^(?:docker|oci|https?):\/\//, '')
    .replace(/@sha256:[0-9a-f]+$/, '')
    .replace(/\/$/, '');
  const name = plain.slice(plain.lastIndexOf('/') + 1);
  const colon = name.indexOf(':');
  if (colon < 0) return { repository: plain, tag: '' };
  return {
    repository: plain.slice(0, plain.length - name.length + colon),
    tag: name.slice(colon + 1),
  };
}

/** Returns the file name under which the image is stored, such as `app_1.0.tar`. */
export function archiveName({ repository, tag }: OciReference): string {
  return `${repository.slice(repository.lastIndexOf('/') + 1)}_${tag}.tar`;
}

/** Sorts `latest` first, then the other tags in descending version order. */
export function orderedTags(tags: readonly string[]): string[] {
  const collator = new Intl.Collator('en', { numeric: true });
  return [...tags].sort((a, b) => Number(b === 'latest') - Number(a === 'latest') || collator.compare(b, a));
}
