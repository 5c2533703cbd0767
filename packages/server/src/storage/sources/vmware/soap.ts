/** Encodes requests and decodes responses of the vSphere Web Services API (vim25). */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { printable } from '../../../util/text/printable.ts';
import { child, childText, parseXml, type XmlElement } from '../import/xml.ts';

export interface ObjectReference {
  readonly type: string;
  readonly id: string;
}

export const maxResponseBytes = 16 * 1024 ** 2;

const escaped = (text: string): string => text.replace(/[<>&"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

/** `content` is either text or a list of elements, which the server expects in the order of its schema. */
export const element = (name: string, content: string | readonly string[], type?: string): string =>
  `<${name}${type ? ` xsi:type="${type}"` : ''}>${typeof content === 'string' ? escaped(content) : content.join('')}</${name}>`;

export const reference = (name: string, { type, id }: ObjectReference): string =>
  `<${name} type="${type}">${escaped(id)}</${name}>`;

export const encodeCall = (method: string, target: ObjectReference, args: readonly string[]): string =>
  '<?xml version="1.0" encoding="UTF-8"?>' +
  '<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">' +
  `<s:Body><${method} xmlns="urn:vim25">${reference('_this', target)}${args.join('')}</${method}></s:Body></s:Envelope>`;

export const readOnlyLicense = msg`[vmware.readOnlyLicense] the license of this ESXi host permits no changes through its API. In VMware, shut down the VM and disable its autostart before the cutover, and restore both after a revert`;

export class VsphereFault extends RyokanError {
  /** Type of the fault, such as `InvalidLogin`. */
  readonly fault: string;

  constructor(method: string, detail: XmlElement | undefined, text?: string) {
    const fault = detail?.attributes.get('type') ?? detail?.name.replace(/Fault$/, '') ?? '';
    const reason = printable([text, fault, childText(detail, 'privilegeId')].filter(Boolean).join(' '));
    super(
      'state',
      fault === 'RestrictedVersion'
        ? readOnlyLicense
        : msg`[vmware.fault] the VMware server refused ${method}: ${reason}`,
    );
    this.fault = fault;
  }
}

export const isFault = (error: unknown, fault: string): boolean =>
  error instanceof VsphereFault && error.fault === fault;

export const invalidResponse = (request: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[vmware.invalidResponse] the response to '${request}' is invalid. Check that the address and port belong to ESXi or vCenter`,
  );

/** Returns the `returnval` elements, or throws the fault. */
export function decodeResponse(method: string, text: string): readonly XmlElement[] {
  let response: XmlElement | undefined;
  try {
    response = child(parseXml(text, { maxLength: maxResponseBytes, maxElements: 200_000 }), 'Body')
      ?.children[0];
  } catch {
    throw invalidResponse(method);
  }
  if (response?.name === 'Fault')
    throw new VsphereFault(
      method,
      child(response, 'detail')?.children[0],
      childText(response, 'faultstring'),
    );
  if (response?.name !== `${method}Response`) throw invalidResponse(method);
  return response.children;
}
