// ticketing.hpp, on the stand-in.
#include "test.h"
#include "ticketing.hpp"

#include <thread>

using namespace ticketing_locks;
using std::chrono::seconds;

template <typename Action> static Error error_of(Action action) {
    try {
        action();
    } catch (const Error &error) {
        return error;
    }
    CHECK(!"an Error is thrown");
    abort();
}

static bool is_free(const Locks &locks, const char *key) {
    return ticketing_release(ticketing_ask(locks.get(), key, 0, 30)) == TICKETING_RELEASED;
}

static void the_destructor_releases(const Locks &locks) {
    try {
        Lock first = locks.lock("a", seconds(0), seconds(30));
        Lock moved = std::move(first);
        Error error = error_of([&] { Lock second = locks.lock("a", seconds(0)); });
        CHECK(error.outcome() == TICKETING_TIMEOUT && error.left() > seconds(1) && !error.misconfigured());
        moved = locks.lock("b", seconds(0));
        CHECK(is_free(locks, "a") && !is_free(locks, "b") && moved.left() > seconds(30));
        throw 1;
    } catch (int) {}
    CHECK(is_free(locks, "b"));
    locks.lock("c", seconds(0)).leave_to_lease();
    CHECK(!is_free(locks, "c"));
}

static void a_loss_is_reported(const Locks &locks) {
    int calls = 0;
    Lock lead = locks.lead("d", forever);
    lead.on_end([&] { calls += 1; });
    lead.on_end([&] { calls += 10; });
    CHECK(ticketing_end_lease(locks.get(), "d") && calls == 11 && lead.left() == seconds(0));
    CHECK(error_of([&] { lead.release(); }).outcome() == TICKETING_NOT_HELD);
    lead.release();
    CHECK(error_of([&] { Lock cut = locks.lock(std::string("e\0f", 3), seconds(0)); }).outcome() == TICKETING_INVALID);
}

static void an_exception_fails_the_job(const Locks &locks) {
    const int64_t scheduled = 4102444800;
    ticketing_once_options options = {};
    options.round = 60;
    options.release_on_failure = 1;
    options.scheduled = &scheduled;
    auto fail = [](const ticketing_run &run) { throw Error(TICKETING_CANCELLED, run.name); };
    CHECK(error_of([&] { locks.once("job", options, fail); }).what() == std::string("job"));
    CHECK(locks.once("job", options, [](const ticketing_run &) {}));
    CHECK(!locks.once("job", options, fail));
}

// With glibc, pthread_exit unwinds the stack, and the wrapper must not take that for an exception.
static void the_end_of_its_thread_releases_the_round_of_a_job(const Locks &locks) {
    const int64_t scheduled = 4102444800;
    ticketing_once_options options = {};
    options.round = 60;
    options.scheduled = &scheduled;
    std::thread([&] { locks.once("cut", options, [](const ticketing_run &) { pthread_exit(nullptr); }); }).join();
    CHECK(locks.once("cut", options, [](const ticketing_run &) {}));
}

static void the_destructor_of_the_client_ends_its_locks() {
    Lock lock = Locks(ticketing_open_memory()).lock("f", seconds(0));
    CHECK(lock.left() == seconds(0));
}

#ifdef __GLIBC__
static const bool notices_exit = true;
#else
static const bool notices_exit = false;
#endif

// Its destructor runs after those of the clients, and stands for a thread that still works, or for a flush of stdio.
static struct LateWork {
    std::vector<Lock> locks;
    ticketing_lock *lock_from_c = nullptr;
    std::atomic<bool> is_working{false};
    std::thread worker;

    ~LateWork() {
        worker.join();
        for (Lock &lock : locks) {
            CHECK(lock.left() == seconds(0));
            lock.release(); // It throws if the lock was released before.
        }
        CHECK(ticketing_release(lock_from_c) == TICKETING_RELEASED);
    }
} late_work;

static Locks static_locks(ticketing_open_memory());

// Its destructor runs after those of the static locks, and before that of their client.
static struct LateRequests {
    std::unique_ptr<Lock> lead;
    std::thread successor;

    ~LateRequests() {
        lead.reset();
        successor.join();
        { Lock again = static_locks.lock("j", seconds(0)); }
        CHECK(!ticketing_end_lease(static_locks.get(), "j"));
        { Lock of_another_client = Locks(ticketing_open_memory()).lock("m", seconds(0)); }
        CHECK(!ticketing_end_lease(static_locks.get(), "m"));
        CHECK(ticketing_end_lease(static_locks.get(), "k") || !notices_exit);
    }
} late_requests;

static void take_locks_for_the_exit() {
    late_work.locks.push_back(static_locks.lead("g", forever));
    static Locks made_after_a_request(ticketing_open_memory());
    late_work.locks.push_back(made_after_a_request.lead("h", forever));

    static Locks used_from_c(ticketing_open_memory());
    late_work.lock_from_c = ticketing_ask(used_from_c.get(), "i", 0, 200);

    late_work.worker = std::thread([] {
        Lock lead = static_locks.lead("n", forever);
        late_work.is_working = true;
        lead.on_end([] { late_work.is_working = false; });
        while (late_work.is_working) usleep(1000);
    });
    while (!late_work.is_working) usleep(1000);

    static Lock asked_for_again = static_locks.lock("j", seconds(0));
    static Lock asked_for_by_another_client = static_locks.lock("m", seconds(0));
    static Lock kept = static_locks.lock("k", seconds(0));
    kept.on_end([] { CHECK(!"a destroyed Lock calls back"); });
    late_requests.lead.reset(new Lock(static_locks.lead("l", forever)));
    late_requests.successor = std::thread([] { Lock lead = static_locks.lead("l", forever); });
}

int main() {
    int passed = 0;
    alarm(60);
    take_locks_for_the_exit();
    RUN_AND_COUNT(passed, the_destructor_of_the_client_ends_its_locks());
    Locks locks(ticketing_open_memory());
    RUN_AND_COUNT(passed, the_destructor_releases(locks));
    RUN_AND_COUNT(passed, a_loss_is_reported(locks));
    RUN_AND_COUNT(passed, an_exception_fails_the_job(locks));
    RUN_AND_COUNT(passed, the_end_of_its_thread_releases_the_round_of_a_job(locks));
    printf("%d passed, 0 failed\n", passed);
}
