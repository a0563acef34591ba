/* driver_mqtt.h - a minimal MQTT 3.1.1 and 5 client for load.h. It shares no code with the node,
 * so that it treats all brokers alike. */
#ifndef WEFT_BENCH_DRIVER_MQTT_H
#define WEFT_BENCH_DRIVER_MQTT_H

#include "bench/load.h"

extern const struct load_driver driver_mqtt;

sockets_receive_fn driver_mqtt_receive;

#endif
