import { decodeText } from '@ryokan/api/decode-text.ts';

/** Reads a chosen file. `Blob.text` would garble UTF-16, which is what Windows PowerShell writes. */
export const fileText = async (file: Blob): Promise<string> =>
  decodeText(new Uint8Array(await file.arrayBuffer()));
