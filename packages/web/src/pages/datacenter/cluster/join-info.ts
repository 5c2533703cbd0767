/**
 * Encodes the information needed to join a cluster as a single string, which the user copies from a member to
 * the new node.
 */

export interface JoinInfo {
  /** Host name or IP address of a cluster member. */
  readonly address: string;
  /** API port of the member. */
  readonly port: number;
  /** SHA-256 fingerprint of the member's certificate. */
  readonly fingerprint: string;
  readonly token: string;
}

export const encodeJoinInfo = ({ address, port, fingerprint, token }: JoinInfo): string =>
  btoa(JSON.stringify({ address, port, fingerprint, token }));

/**
 * Decodes the join information, ignoring line breaks added by a terminal or email. Returns undefined if the
 * text is invalid or incomplete.
 */
export function decodeJoinInfo(text: string): JoinInfo | undefined {
  try {
    const { address, port, fingerprint, token } = JSON.parse(atob(text.replaceAll(/\s/g, ''))) as Partial<
      Record<keyof JoinInfo, unknown>
    >;
    if (typeof address !== 'string' || typeof fingerprint !== 'string' || typeof token !== 'string')
      return undefined;
    return typeof port === 'number' ? { address, port, fingerprint, token } : undefined;
  } catch {
    return undefined;
  }
}
