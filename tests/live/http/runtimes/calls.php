<?php // calls.php - makes the calls of a plan with PHP's streams. See ../clients.py.
foreach (file($argv[1], FILE_IGNORE_NEW_LINES) as $line) {
    [$method, $url, $token, $framing, $file] = explode("\t", $line);
    $options = ['method' => $method, 'ignore_errors' => true,
        'header' => ["Authorization: Bearer $token", 'Content-Type: application/json']];
    if ($framing !== 'none') $options['content'] = file_get_contents($file); // it cannot stream
    $body = file_get_contents($url, false, stream_context_create(['http' => $options]));
    if ($body === false) exit(1);
    echo explode(' ', $http_response_header[0])[1], ' ', trim($body), "\n";
}
