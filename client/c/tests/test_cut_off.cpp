// A job that the exit tells to stop must not mark its round as done. It needs a server, because the stand-in shows the
// round to no other client.
#include "../test.h"
#include "../ticketing.hpp"

#include <ctime>
#include <thread>

using namespace ticketing_locks;
using namespace std::chrono_literals;

static const std::string name = "c-cut-off-" + std::to_string(getpid()) + "-" + std::to_string(time(nullptr));
static constexpr auto window = 50s;
static int has_started;

// Its destructor runs after that of the client, which tells the job to stop.
static struct LateCheck {
    std::thread worker;

    ~LateCheck() {
        worker.join();
        try {
            Lock round = Locks().lock(name + "@1970-01-01T00:00:00Z", 1s);
            CHECK(!"the round stays taken");
        } catch (const Error &error) {
            CHECK(error.outcome() == TICKETING_TIMEOUT);
            CHECK(error.left() > 0s && error.left() < window + 1s); // A mark would last for more than 5 minutes.
        }
        puts("1 passed, 0 failed");
    }
} late_check;

static Locks locks;

static void work_until_stopped(const ticketing_run &run) {
    note(&has_started);
    while (ticketing_run_left(&run) > 0) sleep_ms(1);
}

static void run_job() {
    const int64_t scheduled = 0;
    ticketing_once_options options = {};
    options.round = 60;
    options.window = window.count();
    options.no_overlap = 1;
    options.scheduled = &scheduled;
    try {
        locks.once(name, options, work_until_stopped);
        CHECK(!"the job is told that it has lost its lead");
    } catch (const Error &error) {
        CHECK(error.outcome() == TICKETING_NOT_HELD);
    }
}

int main() {
    alarm(60);
    late_check.worker = std::thread(run_job);
    await_note(&has_started);
}
