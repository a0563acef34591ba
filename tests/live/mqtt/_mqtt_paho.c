/* _mqtt_paho.c URI VERSION - publishes a message at each QoS with Paho's C client and its default
 * options, and prints what its own subscription receives. VERSION is 4 or 5. */
#include <MQTTClient.h>
#include <stdio.h>
#include <stdlib.h>

static void require(int code, const char *what)
{
    if (code != MQTTCLIENT_SUCCESS) {
        fprintf(stderr, "%s: %d\n", what, code);
        exit(1);
    }
}

static int code_of(MQTTResponse response)
{
    int code = (int)response.reasonCode;

    MQTTResponse_free(response);
    return code;
}

static void print_message(MQTTClient client)
{
    MQTTClient_message *message = NULL;
    char *topic = NULL;
    int topic_bytes = 0;

    require(MQTTClient_receive(client, &topic, &topic_bytes, &message, 30000), "receive");
    require(message == NULL, "no message");
    printf("%s %.*s %d\n", topic, message->payloadlen, (char *)message->payload, message->qos);
    MQTTClient_freeMessage(&message);
    MQTTClient_free(topic);
}

int main(int argc, char **argv)
{
    MQTTClient_createOptions creation = MQTTClient_createOptions_initializer;
    MQTTClient_connectOptions v3 = MQTTClient_connectOptions_initializer;
    MQTTClient_connectOptions v5 = MQTTClient_connectOptions_initializer5;
    MQTTClient client = NULL;

    require(argc != 3, "usage");
    int is_v5 = argv[2][0] == '5';
    creation.MQTTVersion = is_v5 ? MQTTVERSION_5 : MQTTVERSION_DEFAULT;
    require(MQTTClient_createWithOptions(&client, argv[1], "paho-c", MQTTCLIENT_PERSISTENCE_NONE,
                                         NULL, &creation),
            "create");
    require(is_v5 ? code_of(MQTTClient_connect5(client, &v5, NULL, NULL))
                  : MQTTClient_connect(client, &v3),
            "connect");
    require(is_v5 ? code_of(MQTTClient_subscribe5(client, "c/#", 2, NULL, NULL)) - 2
                  : MQTTClient_subscribe(client, "c/#", 2),
            "subscribe");
    for (int qos = 0; qos <= 2; qos++) {
        MQTTClient_deliveryToken token = 0;

        require(is_v5 ? code_of(MQTTClient_publish5(client, "c/t", 2, "on", qos, 0, NULL, &token))
                      : MQTTClient_publish(client, "c/t", 2, "on", qos, 0, &token),
                "publish");
        print_message(client);
        if (qos > 0)
            require(MQTTClient_waitForCompletion(client, token, 30000), "acknowledgement");
    }
    require(MQTTClient_disconnect(client, 30000), "disconnect");
    MQTTClient_destroy(&client);
    return 0;
}
