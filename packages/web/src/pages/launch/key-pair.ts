/** Creates an SSH key in the browser, for a user who has none. The private key never reaches the node. */

const base64 = (bytes: Iterable<number>): string => btoa(String.fromCharCode(...bytes));

/** Uses ECDSA, because every browser generates it and OpenSSH reads its PKCS #8 export. */
export async function generateKeyPair(comment: string): Promise<{ privateKey: string; publicKey: string }> {
  const pair = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, [
    'sign',
    'verify',
  ]);
  const secret = new Uint8Array(await crypto.subtle.exportKey('pkcs8', pair.privateKey));
  const point = new Uint8Array(await crypto.subtle.exportKey('raw', pair.publicKey));
  const type = 'ecdsa-sha2-nistp256';
  // RFC 5656, section 3.1: three fields, each after its length in four bytes.
  const fields = [...[type, 'nistp256'].map((text) => new TextEncoder().encode(text)), point];
  const lines = base64(secret).replace(/.{1,64}/g, '$&\n');
  return {
    privateKey: `-----BEGIN PRIVATE KEY-----\n${lines}-----END PRIVATE KEY-----\n`,
    publicKey: `${type} ${base64(fields.flatMap((field) => [0, 0, 0, field.length, ...field]))} ${comment}`,
  };
}

/** The comment of a generated key is the name of its file, so that later launches can show the option `-i` too. */
export const newKeyFileName = (): string => `ryokan-${Date.now().toString(36)}.pem`;

export const keyFileOf = (keys: string): string | undefined =>
  /(?:^| )(ryokan-\w+\.pem)$/.exec(keys.trim())?.[1];
