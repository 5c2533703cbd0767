/**
 * Encrypts and decrypts with AES-256-GCM on the thread pool, calling the libcrypto in Node.js. The ciphers of Node.js
 * either run on the main thread or copy the data there, and allocate a new buffer for each result.
 */
import { compute } from './compute.ts';
import { builtIntoNode, callOnThreadPool, nativeLibrary } from './ffi.ts';

export const tagSize = 16;
const keySize = 32;
/** EVP_CTRL_AEAD_SET_IVLEN, EVP_CTRL_AEAD_GET_TAG and EVP_CTRL_AEAD_SET_TAG */
const [setIvLength, getTag, setTag] = [0x9, 0x10, 0x11];

const library = nativeLibrary(builtIntoNode, (crypto) => ({
  cipher: crypto.func('void *EVP_aes_256_gcm()')() as unknown,
  newContext: crypto.func('void *EVP_CIPHER_CTX_new()'),
  freeContext: crypto.func('void EVP_CIPHER_CTX_free(void *context)'),
  init: crypto.func(
    'int EVP_CipherInit_ex(void *context, void *cipher, void *engine, void *key, void *iv, int encrypts)',
  ),
  control: crypto.func('int EVP_CIPHER_CTX_ctrl(void *context, int type, int length, void *data)'),
  update: crypto.func('int EVP_CipherUpdate(void *context, void *out, void *written, void *in, int length)'),
  final: crypto.func('int EVP_CipherFinal_ex(void *context, void *out, void *written)'),
}));

export interface GcmParameters {
  readonly key: Buffer;
  readonly iv: Buffer;
  /** Written by `encrypt` and read by `decrypt`. */
  readonly tag: Buffer;
}

/** Writes the ciphertext to `target`, which may be `source` itself. */
export async function encrypt(source: Buffer, target: Buffer, parameters: GcmParameters): Promise<void> {
  assertSuccess(Number(await crypt('encrypt', source, target, parameters)));
}

/** Writes the plaintext to `target`. Returns false if the tag does not match, and `target` must then not be used. */
export const decrypt = (source: Buffer, target: Buffer, parameters: GcmParameters): Promise<boolean> =>
  crypt('decrypt', source, target, parameters);

async function crypt(
  direction: 'encrypt' | 'decrypt',
  source: Buffer,
  target: Buffer,
  { key, iv, tag }: GcmParameters,
): Promise<boolean> {
  if (key.length !== keySize || tag.length !== tagSize || target.length < source.length)
    throw new Error('a buffer for AES-GCM has the wrong size');
  const { cipher, newContext, freeContext, init, control, update, final } = await library();
  const encrypts = Number(direction === 'encrypt');
  const written = Buffer.alloc(4);
  const context: unknown = newContext();
  try {
    assertSuccess(init(context, cipher, null, null, null, encrypts));
    assertSuccess(control(context, setIvLength, iv.length, null));
    assertSuccess(init(context, null, null, key, iv, encrypts));
    if (source.length > 0)
      assertSuccess(
        await compute(() => callOnThreadPool(update, context, target, written, source, source.length)),
      );
    if (!encrypts) assertSuccess(control(context, setTag, tagSize, tag));
    if (final(context, Buffer.alloc(tagSize), written) !== 1) return false;
    if (encrypts) assertSuccess(control(context, getTag, tagSize, tag));
    return true;
  } finally {
    freeContext(context);
  }
}

function assertSuccess(result: unknown): void {
  if (result !== 1) throw new Error('libcrypto could not run AES-GCM');
}
