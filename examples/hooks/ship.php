<?php // ship.php - tells a customer that the order has left:  WEFT_KEY=.. php ship.php ada 7
// The key is that of a user who may publish: see docs/guides/http-api.md. The page of ada,
// and her phone, subscribe to orders/ada.
$context = stream_context_create(['http' => [
    'method' => 'POST',
    'header' => ['Content-Type: application/json', 'Authorization: Bearer ' . getenv('WEFT_KEY'),
                 "Idempotency-Key: shipped $argv[2]"], // it is safe to call this again
    'content' => json_encode(['path' => "orders/$argv[1]",
                              'value' => ['order' => $argv[2], 'state' => 'shipped']]),
    'ignore_errors' => true, // an error has a sentence in its body
]]);
$node = getenv('WEFT') ?: 'http://127.0.0.1:8310';
$answer = json_decode(file_get_contents("$node/api/publish", false, $context), true);
if (isset($answer['error'])) throw new Exception($answer['error']['message']);
