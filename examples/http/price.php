<?php // price.php - sets a price from PHP:  WEFT=http://node:8310 WEFT_KEY=.. php price.php
$context = stream_context_create(['http' => [
    'method' => 'POST',
    'header' => ["Content-Type: application/json", 'Authorization: Bearer ' . getenv('WEFT_KEY')],
    'content' => json_encode(['path' => 'prices/tea', 'value' => ['eur' => 4.2]]),
    'ignore_errors' => true, // an error has a sentence in its body
]]);
$node = getenv('WEFT') ?: 'http://127.0.0.1:8310';
$answer = json_decode(file_get_contents("$node/api/set", false, $context), true);
if (isset($answer['error'])) throw new Exception($answer['error']['message']);
echo $answer['version'], "\n";
