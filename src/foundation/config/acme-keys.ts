/** The keys of `acme`. */
export const acmeKeys = {
  domains: {
    type: "array",
    items: { type: "string", description: "A DNS name such as mqtt.example.com, or with dns-01 *.example.com." },
    description: "The names in the certificate. Setting them accepts the terms of service of the CA.",
  },
  email: {
    type: ["string", "null"],
    pattern: "^[^\\s@,?]+@[^\\s@,?]+$",
    expects: "an e-mail address",
    default: null,
    description: "Contact address for the account at the CA.",
  },
  directory: {
    type: "string",
    pattern: "^https://[^\\s/@]+(?:/\\S*)?$",
    expects: "an https URL",
    default: "https://acme-v02.api.letsencrypt.org/directory",
    description: "ACME directory of the CA. The default is Let's Encrypt.",
  },
  ca_file: {
    type: ["string", "null"],
    default: null,
    description: "PEM file with the CA of the directory's own HTTPS certificate. null: the public CAs of Node.js.",
  },
  challenge: {
    enum: ["http-01", "tls-alpn-01", "dns-01", null],
    default: null,
    description: [
      "How the CA validates the names: on port 80 (http-01), on port 443 (tls-alpn-01) or by a TXT record (dns-01).",
      "null: dns-01 if dns_command is set, otherwise http-01.",
    ],
  },
  addr: {
    type: ["string", "null"],
    format: "socket-address",
    default: null,
    description: [
      "Address at which Akasa responds to the challenge, open only during an order. For tls-alpn-01, it may have the port",
      "of a TLS listener. null: `[::]:80` for http-01, `[::]:443` for tls-alpn-01.",
    ],
  },
  dns_command: {
    type: "array",
    items: { type: "string", description: "The program, or an argument." },
    default: [],
    secret: true,
    description: [
      "For dns-01: a program and its arguments, run without a shell. Akasa appends `present` or `cleanup`, the name of",
      "the TXT record, and its value.",
    ],
  },
  dns_wait_seconds: {
    type: "integer",
    minimum: 0,
    maximum: 3600,
    default: 60,
    unit: "seconds",
    description: "Time for a new TXT record to reach all name servers, after dns_command has exited.",
  },
  key_type: {
    enum: ["ecdsa", "rsa"],
    default: "ecdsa",
    description: "Key of the certificate: ECDSA with P-256, or RSA with 2048 bits for devices without ECDSA.",
  },
  reuse_key: {
    type: "boolean",
    default: false,
    description: "Keep the private key when the certificate is renewed or its names change, for devices that pin it.",
  },
  eab_key_id: {
    type: ["string", "null"],
    pattern: "^\\S+$",
    expects: "a key identifier",
    default: null,
    description: "For a CA that requires external account binding: the key identifier that the CA has given you.",
  },
  eab_hmac_key: {
    type: ["string", "null"],
    pattern: "^[A-Za-z0-9_+/-]+=*$",
    expects: "a key in base64url",
    default: null,
    secret: true,
    description: "The HMAC key of eab_key_id, in base64url.",
  },
} as const;
