/** Extracts the subject and the text of an email (RFC 2045 to 2047). The input has one character per byte. */

const maxDepth = 4;

export function parseMail(raw: string, depth = 0): { readonly subject: string; readonly text: string } {
  const end = `${raw}\n\n`.indexOf('\n\n');
  const [head, body] = [raw.slice(0, end).replace(/\n[ \t]+/g, ' '), raw.slice(end + 2)];
  const header = (name: string) => new RegExp(`^${name}:(.{0,2000})`, 'im').exec(head)?.[1]?.trim() ?? '';
  const type = header('content-type') || 'text/plain';
  const parameter = (name: string) => new RegExp(`${name}="?([^";]+)`, 'i').exec(type)?.[1];
  const subject = decode(header('subject'))
    .replace(/\?= +=\?/g, '?==?')
    .replace(/=\?([\w-]+)\?([bq])\?([^?]*)\?=/gi, (_all, charset: string, encoding: string, word: string) =>
      decode(word.replaceAll('_', ' '), encoding, charset),
    );
  const boundary = parameter('boundary');
  if (boundary !== undefined && depth < maxDepth) {
    const parts = body
      .split(`--${boundary}`)
      .slice(1)
      .map((part) => parseMail(part, depth + 1).text);
    return { subject, text: parts.find((part) => part.trim() !== '') ?? '' };
  }
  const text = /^text\//i.test(type)
    ? decode(body, header('content-transfer-encoding'), parameter('charset'))
    : '';
  return { subject, text };
}

function decode(text: string, encoding = '', charset = 'utf-8'): string {
  const unquoted = /^q/i.test(encoding)
    ? text
        .replaceAll('=\n', '')
        .replace(/=([\da-f]{2})/gi, (_all, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
    : text;
  const bytes = Buffer.from(unquoted, /^b(?:ase64)?$/i.test(encoding) ? 'base64' : 'latin1');
  try {
    // cron declares ASCII in the C locale, whatever the job prints.
    return new TextDecoder(/ascii|^ansi/i.test(charset) ? 'utf-8' : charset).decode(bytes);
  } catch {
    return bytes.toString();
  }
}
