/**
 * Webhook templates for chat and push services. Each one stays within the service's size limits, and shows
 * the event as plain text, so that a guest's name or output cannot mention a channel or disguise a link.
 */
import type { WebhookPreset } from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { formatPair, parseHttpUrl } from './http-request.ts';

const bySeverity = (error: number, warning: number, other: number) =>
  `{{#if (eq severity "error")}}${error}{{else if (eq severity "warning")}}${warning}{{else}}${other}{{/if}}`;

const json = { 'Content-Type': 'application/json' };

const presets: Readonly<Record<WebhookPreset, { headers: Record<string, string>; body: string }>> = {
  // `text` is the preview in push notifications. A header holds 150 characters and a section 3,000.
  slack: {
    headers: json,
    body: `{
  "text": {{ json (html-escape (truncate title 150)) }},
  "mrkdwn": false,
  "blocks": [
    { "type": "header", "text": { "type": "plain_text", "emoji": false, "text": {{ json (truncate title 150) }} } }{{#if message}},
    { "type": "section", "text": { "type": "plain_text", "emoji": false, "text": {{ json (truncate message 3000) }} } }{{/if}}
  ]
}`,
  },
  // An Adaptive Card for a Workflows webhook, which accepts 28 KB. Unlike TextBlock, TextRun has no Markdown.
  teams: {
    headers: json,
    body: `{
  "type": "message",
  "attachments": [{
    "contentType": "application/vnd.microsoft.card.adaptive",
    "content": {
      "type": "AdaptiveCard",
      "version": "1.4",
      "body": [
        { "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "weight": "Bolder", "text": {{ json (truncate title 250) }} }] },
        { "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": {{ json (truncate message 4000) }} }] }
      ]
    }
  }]
}`,
  },
  // The author of an embed is plain text, unlike its title. `code-block` can double the length of the message,
  // and a description holds 4,096 characters.
  discord: {
    headers: json,
    body: `{
  "allowed_mentions": { "parse": [] },
  "embeds": [{
    "author": { "name": {{ json (truncate title 256) }} },
    "description": {{ json (code-block (truncate message 2000)) }},
    "color": ${bySeverity(0xc9190b, 0xf0ab00, 0x2b9af3)}
  }]
}`,
  },
  // ntfy turns a body of 4,096 bytes or more into an attachment.
  ntfy: {
    headers: {
      'Content-Type': 'text/plain; charset=utf-8',
      Title: '{{ truncate title 250 }}',
      Priority: bySeverity(5, 4, 3),
    },
    body: '{{ truncate message 4000 }}',
  },
};

/** Returns the options of a webhook target. These services authorize by URL, so its path becomes a secret. */
export function presetValues(preset: WebhookPreset, address: string, token: string | undefined) {
  const url = parseHttpUrl('webhook-url', address.trim());
  const { headers, body } = presets[preset];
  const login = url.username === '' && url.password === '' ? undefined : `${url.username}:${url.password}`;
  const pairs = (values: Record<string, string | undefined>) =>
    Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [formatPair(name, value)]));
  return {
    url: `${url.protocol}//${login === undefined ? '' : '{{ secrets.login }}@'}${url.host}/{{ secrets.path }}`,
    method: 'post',
    header: pairs({ ...headers, Authorization: token ? 'Bearer {{ secrets.token }}' : undefined }),
    body: Buffer.from(body).toString('base64'),
    secret: pairs({ path: `${url.pathname.slice(1)}${url.search}`, login, token: token || undefined }),
  };
}
