import tls from 'node:tls';

/** With Node's default groups, OpenSSL 3.0 needs three times the CPU for a handshake. Valid for the whole process. */
tls.DEFAULT_ECDH_CURVE = 'X25519:P-256:P-384';
