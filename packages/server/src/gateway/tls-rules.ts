/**
 * TLS options for the public port. Allows TLS 1.2 and 1.3, and only ciphers with forward secrecy and
 * authenticated encryption.
 */
import { constants } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';

export const tlsRules: SecureContextOptions = {
  minVersion: 'TLSv1.2',
  // The list only restricts TLS 1.2. All TLS 1.3 cipher suites are acceptable.
  ciphers: [
    'TLS_AES_256_GCM_SHA384',
    'TLS_CHACHA20_POLY1305_SHA256',
    'TLS_AES_128_GCM_SHA256',
    'ECDHE-ECDSA-AES256-GCM-SHA384',
    'ECDHE-RSA-AES256-GCM-SHA384',
    'ECDHE-ECDSA-CHACHA20-POLY1305',
    'ECDHE-RSA-CHACHA20-POLY1305',
    'ECDHE-ECDSA-AES128-GCM-SHA256',
    'ECDHE-RSA-AES128-GCM-SHA256',
  ].join(':'),
  // Renegotiation is not needed and costs the server more than the client.
  secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
};
