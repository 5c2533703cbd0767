/** Extracts the subject and the text of an email. */

/** `raw` has one character per byte. An email that cannot be parsed is returned whole, so that it is not lost. */
export async function parseMail(raw: string): Promise<{ readonly subject: string; readonly text: string }> {
  const { default: PostalMime } = await import('postal-mime');
  // cron declares ASCII in the C locale, whatever the job prints.
  const bytes = Buffer.from(
    raw.replace(/charset="?(?:us-ascii|ansi_x3\.4-1968)"?/gi, 'charset=utf-8'),
    'latin1',
  );
  const mail = await PostalMime.parse(bytes).catch(() => ({ subject: '', text: bytes.toString(), html: '' }));
  return { subject: mail.subject ?? '', text: mail.text ?? mail.html ?? '' };
}
