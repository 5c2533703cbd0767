/**
 * Minimal YAML support for cloud-init data. Writes scalars that every parser reads back as the same string.
 */

/** Characters that are safe in an unquoted scalar after `key: ` or `- `. */
const plain = /^[A-Za-z0-9$/.+][ -~]*$/;
/** Sequences that end a plain scalar or start a comment. */
const scalarTerminator = /: |:$| #|\s$/;
/** Numbers, times, booleans and null in YAML 1.1, the version that cloud-init's parser implements. */
const nonStringScalar =
  /^(?:[-+.]?\d[\d_.,:eExXa-fA-F+-]*|[-+]?\.(?:inf|nan)|y|n|yes|no|on|off|true|false|null|~)$/i;

/**
 * Returns the string as a plain scalar if that is safe, otherwise in double quotes. Every JSON string is also
 * a valid YAML string.
 */
export function yamlScalar(text: string): string {
  return plain.test(text) && !scalarTerminator.test(text) && !nonStringScalar.test(text)
    ? text
    : JSON.stringify(text);
}
