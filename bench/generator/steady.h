/* Latencies of messages at a fixed rate.
 *
 * A core without work is given back to the host of a virtual machine, which may return it a tenth of a second late. So a
 * process of the lowest priority keeps each core awake, and gives way at once.
 */
#ifndef STEADY_H
#define STEADY_H
#include <stdint.h>

#include "histogram.h"

struct latencies {
  struct histogram delivery; /* until the subscriber reads the message */
  struct histogram puback;   /* until the publisher reads PUBACK, or PUBCOMP at QoS 2 */
};

void steady_start(void);
void steady_stop(void);
uint64_t steady_cpu(void); /* processor time of what keeps the cores awake, in nanoseconds */

void steady_begin(struct latencies *kept); /* forgets what was before the measured time */

#endif
