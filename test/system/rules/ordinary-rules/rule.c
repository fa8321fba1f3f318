// Five rules in C, written without regard for fuel. The first topic level selects the rule.
// The template has no standard library, so JSON is parsed with jsmn.
#include "akasa.h"
#include "jsmn.h"

#define TEXT(literal) ((akasa_text){literal, sizeof(literal) - 1})

typedef struct {
  char bytes[32];
  uint32_t size;
} word;

static struct device {
  word name, status;
  double window[10];
  int count;
} devices[1000];

static jsmntok_t tokens[1024];
static char out[16384];
static uint32_t used;

static bool equal(const char *bytes, uint32_t size, akasa_text text) {
  if (size != text.size) return false;
  while (size--) if (bytes[size] != text.bytes[size]) return false;
  return true;
}

static void assign(word *to, akasa_text text) { __builtin_memcpy(to->bytes, text.bytes, to->size = text.size); }

static struct device *find_device(akasa_text name) {
  struct device *device = devices;
  while (device->name.size > 0 && !equal(device->name.bytes, device->name.size, name)) device++;
  assign(&device->name, name);
  return device;
}

static akasa_text member(akasa_text json, akasa_text key) {
  jsmn_parser parser;
  jsmn_init(&parser);
  int count = jsmn_parse(&parser, json.bytes, json.size, tokens, 1024);
  for (jsmntok_t *token = tokens; token + 1 < tokens + count; token++) {
    if (!equal(json.bytes + token->start, token->end - token->start, key)) continue;
    return (akasa_text){json.bytes + token[1].start, token[1].end - token[1].start};
  }
  __builtin_trap();
}

static double number(akasa_text text) {
  double value = 0, scale = 1;
  for (uint32_t at = 0, fraction = 0; at < text.size; at++) {
    if (text.bytes[at] == '.') fraction = 1;
    else value = value * 10 + (text.bytes[at] - '0'), scale *= fraction ? 10 : 1;
  }
  return value / scale;
}

static void put(akasa_text text) {
  __builtin_memcpy(out + used, text.bytes, text.size);
  used += text.size;
}

static void put_digits(uint64_t value) {
  if (value >= 10) put_digits(value / 10);
  out[used++] = '0' + value % 10;
}

static void put_number(double value) { put_digits(value * 1e9), put(TEXT("e-9")); }

void on_message(const akasa_message *message, akasa_result *result) {
  akasa_text topic = message->topic, json = message->payload;
  uint32_t slash = 0;
  while (slash < topic.size && topic.bytes[slash] != '/') slash++;
  akasa_text name = {topic.bytes + slash + 1, topic.size - slash - 1}, status = member(json, TEXT("status"));
  double celsius = number(member(json, TEXT("celsius")));
  struct device *device = find_device(name);
  akasa_text *changed = &result->payload;
  used = 0;
  if (equal(topic.bytes, slash, TEXT("label"))) {
    put(TEXT("{\"machine\":\"")), put(name), put(TEXT("\"}"));
  } else if (equal(topic.bytes, slash, TEXT("convert"))) {
    put((akasa_text){json.bytes, json.size - 1});
    put(TEXT(",\"fahrenheit\":")), put_number(celsius * 1.8 + 32), put(TEXT("}"));
  } else if (equal(topic.bytes, slash, TEXT("changes"))) {
    if (equal(device->status.bytes, device->status.size, status)) result->kind = AKASA_DROPPED;
    assign(&device->status, status);
    return;
  } else if (equal(topic.bytes, slash, TEXT("average"))) {
    device->window[device->count++ % 10] = celsius;
    double sum = 0;
    for (int at = 0; at < 10; at++) sum += device->window[at];
    put(TEXT("{\"mean\":")), put_number(sum / (device->count < 10 ? device->count : 10)), put(TEXT("}"));
  } else {
    put(TEXT("status/"));
    for (uint32_t at = 0; at < status.size; at++) out[used++] = status.bytes[at] | 0x20;
    put(TEXT("/")), put(name);
    changed = &result->topic;
  }
  result->kind = AKASA_CHANGED;
  *changed = (akasa_text){out, used};
}
