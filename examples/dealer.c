/* dealer.c - logs in and sends one request through a plain czmq DEALER, without libweft.
 *
 *     cc dealer.c $(pkg-config --cflags --libs libczmq) -o dealer
 *     WEFT_USER=ada WEFT_PASSWORD=secret ./dealer tcp://127.0.0.1:7310 echo hello
 *
 * Without the two variables it logs in anonymously. docs/reference/protocol/ specifies the
 * messages. A client that stays longer must also answer PING, send GRANT and reconnect, as
 * client.py does. Outside a trusted network, protect the password with CURVE. */

#include <czmq.h>

enum { HELLO = 1, WELCOME = 2, GOODBYE = 7, REQUEST = 16, RESPONSE = 17 }; /* kinds of messages */
enum { ENVELOPE_BYTES = 8, HEADER_BYTES = 16, WANTS_ANSWER = 1 };
enum { TYPE_STRING = 2, TYPE_INT64 = 4, TYPE_DOUBLE = 5 };
enum { FIELD_BYTES_MAX = 253 }; /* longer fields have a longer length, which we only read */

struct bytes {
    const byte *data;
    size_t size;
};

struct message {
    byte kind;
    struct bytes fields, body;
};

static struct bytes text(const char *string)
{
    return (struct bytes){(const byte *)string, string == NULL ? 0 : strlen(string)};
}

/* Removes up to `size` bytes from the front, and returns them. */
static struct bytes take(struct bytes *from, size_t size)
{
    struct bytes front = {from->data, size < from->size ? size : from->size};
    from->data += front.size;
    from->size -= front.size;
    return front;
}

/* All integers are little-endian. */
static uint64_t get_uint(struct bytes bytes)
{
    uint64_t number = 0;
    while (bytes.size > 0)
        number = number << 8 | bytes.data[--bytes.size];
    return number;
}

static void put_uint(zchunk_t *to, uint64_t number, int size)
{
    for (int i = 0; i < size; i++)
        zchunk_extend(to, &(byte){(byte)(number >> 8 * i)}, 1);
}

/* A field is a tag, a length and a value. Tags must ascend, and empty fields are omitted. */
static void put_field(zchunk_t *fields, byte tag, struct bytes value)
{
    if (value.size == 0)
        return;
    put_uint(fields, tag, 1);
    put_uint(fields, value.size, 1);
    zchunk_extend(fields, value.data, value.size);
}

static void put_small(zchunk_t *fields, byte tag, byte number)
{
    put_field(fields, tag, (struct bytes){&number, 1});
}

static struct bytes get_field(struct bytes fields, byte wanted)
{
    while (fields.size > 0) {
        size_t tag = get_uint(take(&fields, 1)), size = get_uint(take(&fields, 1));
        if (size > FIELD_BYTES_MAX)
            size = get_uint(take(&fields, size == 254 ? 2 : 4));
        struct bytes value = take(&fields, size);
        if (tag == wanted)
            return value;
    }
    return text("");
}

/* Sends a frame with one message, and empties `fields`. A reply will repeat the correlation. */
static void send_message(zsock_t *dealer, byte kind, uint64_t correlation, zchunk_t *fields,
                         struct bytes body)
{
    zchunk_t *frame = zchunk_new("WEFT\1\1\0\0", ENVELOPE_BYTES); /* version 1, channel 1 */
    put_uint(frame, kind, 1);
    put_uint(frame, correlation == 0 ? 0 : WANTS_ANSWER, 1);
    put_uint(frame, zchunk_size(fields), 2);
    put_uint(frame, body.size, 4);
    put_uint(frame, correlation, 8);
    zchunk_extend(frame, zchunk_data(fields), zchunk_size(fields));
    zchunk_extend(frame, body.data, body.size);
    zsock_send(dealer, "b", zchunk_data(frame), zchunk_size(frame));
    zchunk_destroy(&frame);
    zchunk_set(fields, NULL, 0);
}

/* Waits for the reply with that correlation, or for GOODBYE. The result points into *frame. Its
 * kind is 0 after a timeout. */
static struct message receive_reply(zsock_t *dealer, uint64_t correlation, zframe_t **frame)
{
    for (;;) {
        zframe_destroy(frame);
        *frame = zframe_recv(dealer);
        if (*frame == NULL)
            return (struct message){0};
        struct bytes rest = {zframe_data(*frame), zframe_size(*frame)};
        take(&rest, ENVELOPE_BYTES);
        while (rest.size >= HEADER_BYTES) { /* a frame may hold several messages */
            struct bytes header = take(&rest, HEADER_BYTES);
            struct message message = {.kind = take(&header, 2).data[0]}; /* then the flags */
            message.fields = take(&rest, get_uint(take(&header, 2)));
            message.body = take(&rest, get_uint(take(&header, 4)));
            if (get_uint(header) == correlation || message.kind == GOODBYE)
                return message;
        }
    }
}

static void print_value(uint64_t type, struct bytes body)
{
    const union {
        uint64_t bits;
        int64_t integer;
        double real;
    } number = {get_uint(body)};
    if (type == TYPE_INT64)
        printf("%lld\n", (long long)number.integer);
    else if (type == TYPE_DOUBLE)
        printf("%.17g\n", number.real);
    else
        printf("%.*s\n", (int)body.size, (const char *)body.data);
}

/* Prints the response or the error, and returns the exit status. */
static int report(struct message reply)
{
    /* RESPONSE, REFUSED and ERROR have a code in field 1; see docs/reference/errors.md. */
    size_t code = get_uint(get_field(reply.fields, 1));
    struct bytes why = get_field(reply.fields, reply.kind == RESPONSE ? 3 : 2);
    if (reply.kind == RESPONSE && code == 0) {
        print_value(get_uint(get_field(reply.fields, 2)), reply.body);
        return 0;
    }
    if (reply.kind == 0)
        fprintf(stderr, "no reply from the node\n");
    else
        fprintf(stderr, "%s %zu: %.*s\n", reply.kind == GOODBYE ? "closed with reason" : "error",
                code, (int)why.size, (const char *)why.data);
    return 1;
}

int main(int count, char **words)
{
    struct bytes user = text(getenv("WEFT_USER")), password = text(getenv("WEFT_PASSWORD"));
    if (count != 4 || strlen(words[2]) > FIELD_BYTES_MAX || user.size > FIELD_BYTES_MAX ||
        password.size > FIELD_BYTES_MAX) {
        fprintf(stderr,
                "usage: %s tcp://HOST:PORT PATH TEXT\n"
                "PATH, WEFT_USER and WEFT_PASSWORD may have %d bytes each\n",
                words[0], FIELD_BYTES_MAX);
        return 2;
    }
    zsock_t *dealer = zsock_new(ZMQ_DEALER);
    zsock_set_reconnect_ivl(dealer, -1); /* a new connection would need a new HELLO */
    zsock_set_sndtimeo(dealer, 1000);
    zsock_set_rcvtimeo(dealer, 11000); /* the node ends a request after 10 s */
    zsock_set_linger(dealer, 1000);    /* for GOODBYE */
    if (zsock_connect(dealer, "%s", words[1]) != 0) {
        fprintf(stderr, "%s is not an endpoint like tcp://127.0.0.1:7310\n", words[1]);
        zsock_destroy(&dealer);
        return 2;
    }
    zframe_t *frame = NULL;
    zchunk_t *fields = zchunk_new(NULL, 0);
    put_small(fields, 1, 1); /* version_min */
    put_small(fields, 2, 1); /* version_max */
    put_field(fields, 6, user);
    put_field(fields, 7, password);
    send_message(dealer, HELLO, 1, fields, text(""));
    struct message reply = receive_reply(dealer, 1, &frame); /* send nothing before WELCOME */
    if (reply.kind == WELCOME) {
        put_field(fields, 1, text(words[2])); /* path */
        put_small(fields, 2, TYPE_STRING);
        send_message(dealer, REQUEST, 2, fields, text(words[3]));
        reply = receive_reply(dealer, 2, &frame);
        put_small(fields, 1, 1); /* reason: closed_by_client */
        send_message(dealer, GOODBYE, 0, fields, text(""));
    }
    int status = report(reply);
    zframe_destroy(&frame);
    zchunk_destroy(&fields);
    zsock_destroy(&dealer);
    return status;
}
