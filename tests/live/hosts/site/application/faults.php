<?php
// Fails the requests of clients, but not the health check, and logs that as Symfony does with Monolog.
// The file `fault` beside the application selects the way.

$fault = @file_get_contents(__DIR__ . '/../fault');
if (!$fault || str_contains($_SERVER['REQUEST_URI'], 'health-check')) {
    return;
}
if ($fault === 'slow') {  // it fails only if its worker ends meanwhile
    usleep(100_000);
    return;
}

try {
    $unreachable = new MongoDB\Driver\Manager('mongodb://127.0.0.1:27011');
    $unreachable->executeCommand('admin', new MongoDB\Driver\Command(['ping' => 1]));
} catch (MongoDB\Driver\Exception\Exception $cause) {
    $class = get_class($cause);
}

$log = __DIR__ . '/../var/log/prod.log';
switch ($fault) {
    case 'crash':  // as with mod_php, the worker of the web server ends in the middle of the request
        exec('/usr/bin/pkill -SEGV --uid www-data --exact apache2');
        break;
    case 'time-without-zone':
        file_put_contents($log, '[' . date('Y-m-d H:i:s') . "] app.ERROR: this happens now [] []\n", FILE_APPEND);
        break;
    case 'wrapped-exception':
        $place = __FILE__ . ':' . __LINE__;
        $exception = "[object] (RuntimeException(code: 0): Could not load the settings at $place)\n"
            . "[previous exception] [object] ($class(code: {$cause->getCode()}): {$cause->getMessage()} at $place)";
        $context = json_encode(['exception' => $exception], JSON_UNESCAPED_SLASHES);
        $message = 'Uncaught PHP Exception RuntimeException: "Could not load the settings" at ' . __FILE__ . ' line 1';
        file_put_contents($log, '[' . date('Y-m-d\TH:i:s.uP') . "] request.CRITICAL: $message $context []\n", FILE_APPEND);
        break;
    case 'long-record':
        $exception = ['class' => $class, 'message' => $cause->getMessage(), 'code' => $cause->getCode()];
        $record = [
            'message' => 'The vault was not saved',
            'context' => ['exception' => $exception, 'ids' => range(1000, 1200), 'password' => 'PLANTED'],
            'level' => 500,
            'level_name' => 'CRITICAL',
            'channel' => 'request',
            'datetime' => date('Y-m-d\TH:i:s.uP'),
        ];
        file_put_contents('php://stderr', json_encode($record) . "\n");
}
http_response_code(500);
exit;
