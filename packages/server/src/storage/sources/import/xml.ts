/**
 * Parses OVF descriptors and vSphere responses into an element tree. The parser is strict and knows only the five predefined XML
 * entities. It also rejects document type declarations and limits the document size, nesting depth and number
 * of elements. Namespace prefixes are stripped, because the OVF names used here do not collide.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { SaxesParser } from 'saxes';

export interface XmlElement {
  /** Local name, without the namespace prefix. */
  readonly name: string;
  /** Attribute values by local name. */
  readonly attributes: ReadonlyMap<string, string>;
  readonly children: readonly XmlElement[];
  /** Direct text content, trimmed. */
  readonly text: string;
}

/** Maximum descriptor size. Real descriptors are about 20 KiB. */
export const maxDescriptorBytes = 1024 * 1024;
const maxDepth = 100;
const maxAttributes = 100;

interface OpenElement {
  readonly name: string;
  readonly attributes: Map<string, string>;
  readonly children: XmlElement[];
  text: string;
}

/**
 * Parses a document and returns its root element. Throws RyokanError 'unsupported' with the line number of
 * the problem.
 */
export function parseXml(
  source: string,
  { maxLength = maxDescriptorBytes, maxElements = 20_000 } = {},
): XmlElement {
  const parser = new SaxesParser();
  const invalidError = (problem: AnyText) =>
    new RyokanError(
      'unsupported',
      msg`[import.invalidOvf] the OVF descriptor is invalid in line ${parser.line}: ${problem}`,
    );
  if (source.length > maxLength) throw invalidError(msg`[import.ovfTooLong] it is too long`);
  const open: OpenElement[] = [];
  let root: XmlElement | undefined;
  let elements = 0;
  let attributes = new Map<string, string>();
  const append = (text: string) => {
    const current = open.at(-1);
    if (current) current.text += text;
  };
  parser.on('error', ({ message }) => {
    throw invalidError(message.replace(/^[\d:]+ |\.$/g, ''));
  });
  parser.on('doctype', () => {
    throw invalidError(msg`[import.ovfDoctype] document type declarations are not allowed`);
  });
  parser.on('opentagstart', () => {
    if (++elements > maxElements || open.length >= maxDepth)
      throw invalidError(msg`[import.ovfElements] it has too many elements`);
    attributes = new Map();
  });
  parser.on('attribute', ({ name, value }) => {
    if (attributes.size >= maxAttributes)
      throw invalidError(msg`[import.ovfAttributes] an element has too many attributes`);
    const key = localName(name);
    if (!name.startsWith('xmlns') && !attributes.has(key)) attributes.set(key, value);
  });
  parser.on('opentag', ({ name }) => {
    open.push({ name: localName(name), attributes, children: [], text: '' });
  });
  parser.on('text', append);
  parser.on('cdata', append);
  parser.on('closetag', () => {
    const element = open.pop() as OpenElement;
    element.text = element.text.trim();
    const parent = open.at(-1);
    if (parent) parent.children.push(element);
    else root = element;
  });
  parser.write(source).close();
  // The parser has already thrown if there is no root element.
  return root as unknown as XmlElement;
}

const localName = (name: string): string => name.slice(name.indexOf(':') + 1);

/** Returns the first child with the given name. */
export function child(element: XmlElement | undefined, name: string): XmlElement | undefined {
  return element?.children.find((candidate) => candidate.name === name);
}

/** Returns all children with the given name. */
export function children(element: XmlElement | undefined, name: string): XmlElement[] {
  return element?.children.filter((candidate) => candidate.name === name) ?? [];
}

/** Returns the text of the first child with the given name, or undefined if it is missing or empty. */
export function childText(element: XmlElement | undefined, name: string): string | undefined {
  return child(element, name)?.text || undefined;
}

/** Returns the first descendant with the given name, searching depth-first. */
export function descendant(element: XmlElement | undefined, name: string): XmlElement | undefined {
  for (const candidate of element?.children ?? []) {
    const found = candidate.name === name ? candidate : descendant(candidate, name);
    if (found) return found;
  }
  return undefined;
}
