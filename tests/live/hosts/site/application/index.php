<?php
// Takes the place of Passwork: it has its health check, and reads and writes for the clients of the tests.

use MongoDB\Driver\{BulkWrite, Command, Manager, Query, ReadPreference, WriteConcern};

function answer(int $status, string $body): never
{
    http_response_code($status);
    header('Content-Type: application/json');
    header('Content-Length: ' . strlen($body));
    exit($body);
}

function check_health(Manager $database): array
{
    try {
        // Any member: an election must not take every server out of service.
        $member = new ReadPreference(ReadPreference::PRIMARY_PREFERRED);
        $database->executeCommand('admin', new Command(['ping' => 1]), ['readPreference' => $member]);
        return ['states' => ['mongodb' => 'ok'], 'errors' => []];
    } catch (MongoDB\Driver\Exception\Exception $error) {
        return ['states' => ['mongodb' => 'fail'], 'errors' => [$error->getMessage()]];
    }
}

$config = parse_ini_file(__DIR__ . '/../init/config.env', false, INI_SCANNER_RAW);
$request = (json_decode(file_get_contents('php://input'), true) ?? []) + $_GET;
if (explode(':', $_SERVER['HTTP_HOST'] ?? '')[0] !== $config['HOST']) {
    answer(421, '{"error": "unknown host"}');
}
$database = new Manager($config['MONGODB_URL']);

try {
    switch (strtok($_SERVER['REQUEST_URI'], '?')) {
        case '/api/v1/app/health-check':
            if (($request['token'] ?? '') !== $config['HEALTH_CHECK_TOKEN']) {
                answer(403, '{"states": {}, "errors": ["access denied"]}');
            }
            answer(200, json_encode(check_health($database)));
        case '/read':
            $newest = new Query([], ['sort' => ['$natural' => -1], 'limit' => 1]);
            answer(200, json_encode($database->executeQuery('app.entries', $newest)->toArray()));
        case '/write':
            // An upsert, because a load balancer can send a request twice.
            $writes = new BulkWrite();
            $writes->update(['_id' => $request['id']], ['$setOnInsert' => ['id' => $request['id']]], ['upsert' => true]);
            $database->executeBulkWrite('app.entries', $writes, ['writeConcern' => new WriteConcern('majority')]);
            answer(200, '{}');
        case '/name':
            answer(200, gethostname());
        case '/':
            answer(200, '{}');
        default:
            answer(404, '{}');
    }
} catch (MongoDB\Driver\Exception\Exception $error) {
    answer(503, json_encode(['error' => $error->getMessage()]));
}
