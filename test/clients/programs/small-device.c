// An MQTT 3.1.1 device on Mbed TLS 2.28 with a slow processor and no session tickets. It connects twice, reads the
// retained messages of "in/#" each time, and publishes what it observed to "out".
// Arguments: port, CA file, user, password, number of messages, seconds that the first handshake takes.
#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHECK(call) check(call, #call)

static mbedtls_ssl_context ssl;
static size_t largest_record;
static unsigned certificates, delay_seconds;

static int check(int result, const char *call) {
  if (result >= 0) return result;
  fprintf(stderr, "%s: -0x%04x\n", call, -result);
  exit(1);
}

// Runs for each certificate, so never in a resumed handshake.
static int on_certificate(void *context, mbedtls_x509_crt *certificate, int depth, uint32_t *flags) {
  if (certificates++ == 0) sleep(delay_seconds);
  return 0;
}

static unsigned char read_byte(void) {
  unsigned char byte;
  if (CHECK(mbedtls_ssl_read(&ssl, &byte, 1)) == 0) check(-1, "end of stream");
  size_t record = 1 + mbedtls_ssl_get_bytes_avail(&ssl);
  if (record > largest_record) largest_record = record;
  return byte;
}

// Reads a packet, and returns its type. All packets in both directions are shorter than 128 bytes.
static int read_packet(void) {
  int type = read_byte() >> 4;
  for (int left = read_byte(); left > 0; left--) read_byte();
  return type;
}

static void send_packet(unsigned char first, const char *body, int length) {
  unsigned char packet[130] = {first, length};
  if (length > 127) check(-1, "packet too long");
  memcpy(packet + 2, body, length);
  CHECK(mbedtls_ssl_write(&ssl, packet, length + 2));
}

static void exchange(const char *user, const char *password, int messages) {
  char login[128] = "\0\4MQTT\4\xc2\0\x3c\0\1d";
  int length = snprintf(login + 13, 115, "%c%c%s%c%c%s", 0, (int)strlen(user), user, 0, (int)strlen(password), password);
  send_packet(0x10, login, 13 + length);
  read_packet();
  send_packet(0x82, "\0\1\0\4in/#\0", 9);
  while (messages > 0) messages -= read_packet() == 3;
  char report[128] = "\0\3out\0\1";
  length = sprintf(report + 7, "{\"resumed\":%s,\"record\":%zu}", certificates ? "false" : "true", largest_record);
  send_packet(0x32, report, 7 + length);
  read_packet();
  send_packet(0xe0, "", 0);
}

int main(int argc, char **argv) {
  mbedtls_entropy_context entropy;
  mbedtls_ctr_drbg_context generator;
  mbedtls_x509_crt authority;
  mbedtls_ssl_config config;
  mbedtls_ssl_session session;
  mbedtls_entropy_init(&entropy);
  mbedtls_ctr_drbg_init(&generator);
  mbedtls_x509_crt_init(&authority);
  mbedtls_ssl_config_init(&config);
  mbedtls_ssl_session_init(&session);
  CHECK(mbedtls_ctr_drbg_seed(&generator, mbedtls_entropy_func, &entropy, NULL, 0));
  CHECK(mbedtls_x509_crt_parse_file(&authority, argv[2]));
  CHECK(mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM, 0));
  mbedtls_ssl_conf_rng(&config, mbedtls_ctr_drbg_random, &generator);
  mbedtls_ssl_conf_ca_chain(&config, &authority, NULL);
  mbedtls_ssl_conf_verify(&config, on_certificate, NULL);
  mbedtls_ssl_conf_session_tickets(&config, MBEDTLS_SSL_SESSION_TICKETS_DISABLED);
  for (int round = 0; round < 2; round++) {
    mbedtls_net_context net;
    mbedtls_net_init(&net);
    mbedtls_ssl_init(&ssl);
    certificates = 0;
    delay_seconds = round == 0 ? atoi(argv[6]) : 0;
    CHECK(mbedtls_ssl_setup(&ssl, &config));
    CHECK(mbedtls_ssl_set_hostname(&ssl, "127.0.0.1"));
    if (round > 0) CHECK(mbedtls_ssl_set_session(&ssl, &session));
    CHECK(mbedtls_net_connect(&net, "127.0.0.1", argv[1], MBEDTLS_NET_PROTO_TCP));
    mbedtls_ssl_set_bio(&ssl, &net, mbedtls_net_send, mbedtls_net_recv, NULL);
    CHECK(mbedtls_ssl_handshake(&ssl));
    CHECK(mbedtls_ssl_get_session(&ssl, &session));
    exchange(argv[3], argv[4], atoi(argv[5]));
    mbedtls_net_free(&net);
    mbedtls_ssl_free(&ssl);
  }
}
