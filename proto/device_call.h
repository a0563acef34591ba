/* device_call.h - what the MQTT front end adds to a REQUEST besides `response_path`. It never
 * leaves the node. */
#ifndef WEFT_PROTO_DEVICE_CALL_H
#define WEFT_PROTO_DEVICE_CALL_H

/* A bit of the message's flags, far from those of enum message_flag. A field would cost every other
 * request a test at each hop. */
enum {
    /* The device made this call on an earlier connection, and need not have subscribed again yet.
     * MQTT.js subscribes only after the call is acknowledged, so the call cannot wait for that. */
    DEVICE_CALL_RESENT = 128,
};

#endif
