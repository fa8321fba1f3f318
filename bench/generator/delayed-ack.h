/* Acknowledgements of subscribers that are a network round trip away. All have the same delay, so a FIFO orders them. */
#ifndef DELAYED_ACK_H
#define DELAYED_ACK_H
#include "connection.h"

void delayed_ack_start(long milliseconds);

/* Sends the acknowledgement after the delay, or immediately if the delay is 0. The connection must stay open. */
void delayed_ack(struct connection *connection, enum packet_type type, uint16_t packet_id);

/* Replaces loop_turn: sends the acknowledgements that are due, and waits no longer than until the next is due. */
void delayed_ack_turn(int64_t nanoseconds);

#endif
