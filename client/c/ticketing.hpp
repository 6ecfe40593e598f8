// ticketing.h for C++11 and later: objects release what they own, times are std::chrono durations, and failures are
// exceptions.
//
//     ticketing_locks::Locks locks;  // one for the process, for all of its threads
//
//     auto lock = locks.lock("order-1234", std::chrono::seconds(5), std::chrono::seconds(30));
//     std::cout << "holding order-1234 with token " << lock.token() << "\n";
//     lock.release();  // throws if the lease has ended before; the destructor would release without a word
#ifndef TICKETING_HPP
#define TICKETING_HPP

#include "ticketing.h"

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <exception>
#include <functional>
#include <memory>
#include <new>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace ticketing_locks {

// Each std::chrono duration converts to this one.
using Seconds = std::chrono::duration<double>;

constexpr Seconds forever{TICKETING_FOREVER};
constexpr Seconds default_lease{TICKETING_DEFAULT_LEASE};

// A lock was not granted, or was not held until its release.
class Error : public std::runtime_error {
  public:
    Error(ticketing_outcome outcome, const std::string &message, bool misconfigured = false,
          Seconds left = Seconds::zero())
        : std::runtime_error(message), outcome_(outcome), misconfigured_(misconfigured), left_(left) {}

    ticketing_outcome outcome() const noexcept { return outcome_; }

    // The outcome is TICKETING_BUSY, and trying again will not help.
    bool misconfigured() const noexcept { return misconfigured_; }

    // After TICKETING_TIMEOUT and TICKETING_UNKNOWN: for how long the holder's lease still runs. The holder of a lead
    // may extend that lease. Zero means unknown.
    Seconds left() const noexcept { return left_; }

  private:
    ticketing_outcome outcome_;
    bool misconfigured_;
    Seconds left_;
};

// Notices an exit before it destroys the static objects. All of this is hidden, because each library needs its own, and
// because g++ would keep dlclose from unloading a library that exports such variables.
#pragma GCC visibility push(hidden)
namespace ticketing_detail {

#ifdef __linux__
// These are declared here, because <sys/auxv.h> would define thousands of macros in the program.
extern const char own_elf_header[] __asm__("__ehdr_start") __attribute__((weak, visibility("hidden")));
unsigned long read_auxiliary_vector(unsigned long) noexcept __asm__("getauxval") __attribute__((visibility("default")));

inline bool in_executable() noexcept {
    const unsigned long program_headers = 3, page_size = 4096; // AT_PHDR, which is in the first page of the executable
    return read_auxiliary_vector(program_headers) - reinterpret_cast<uintptr_t>(own_elf_header) < page_size;
}
#else
inline bool in_executable() noexcept { return false; }
#endif

inline std::atomic<bool> &exit_handler_has_run() noexcept {
    static std::atomic<bool> flag{false};
    return flag;
}

inline bool &this_thread_exits() noexcept {
    static thread_local bool flag = false;
    return flag;
}

// An exit first destroys the thread-local objects of its thread. Only in the main thread do they end no sooner. A
// shared library must not have one, because dlclose could not unload it then.
inline bool watch_main_thread() noexcept {
    struct Watch {
        ~Watch() { this_thread_exits() = true; }
    };
    static thread_local Watch watch;
    (void)watch;
    return true;
}

static const bool watches_main_thread = in_executable() && watch_main_thread();

inline bool process_exits() noexcept { return this_thread_exits() || exit_handler_has_run(); }

// Notices an exit of any thread before it destroys the static objects made so far. Handlers cannot be removed, so their
// number is limited. A dlclose would run the handler too, and a client's thread must not outlive its code.
inline void watch_exit() noexcept {
    const int max_handlers = 256;
    static std::atomic<int> handlers{0};
    if (handlers >= max_handlers || !ticketing_is_never_unloaded(&handlers)) return;
    handlers++;
    std::atexit([] { exit_handler_has_run() = true; });
}

} // namespace ticketing_detail
#pragma GCC visibility pop

// A lock or lead that was granted. The destructor releases it, unless it was left to its lease. If an exit destroys it,
// it is released when the process has ended, because files are yet to be flushed. README.md has the limits of that.
#if __cplusplus >= 201703L
class [[nodiscard]] Lock {
#else
class Lock {
#endif
  public:
    Lock(Lock &&) noexcept = default;
    Lock &operator=(Lock &&) noexcept = default;
    Lock(const Lock &) = delete;
    Lock &operator=(const Lock &) = delete;

    ~Lock() {
        if (lock_ && precedes_exit_ && ticketing_detail::this_thread_exits()) ticketing_free_at_exit(lock_.release());
        lock_.reset(); // before the callbacks are destroyed
    }

    uint64_t token() const noexcept { return token_; }

    // For how long the lock is still held.
    Seconds left() const noexcept { return Seconds(ticketing_left(lock_.get())); }

    // Has `call` called if the lock ends before its release. It may run in any thread. It must be short, must not
    // throw, and must not use the client or its locks. It is added to the earlier ones, and nullptr removes them all.
    void on_end(std::function<void()> call) {
        if (!call) {
            ticketing_add_on_end(lock_.get(), nullptr, nullptr);
            callbacks_.clear();
            return;
        }
        std::unique_ptr<std::function<void()>> added(new std::function<void()>(std::move(call)));
        callbacks_.push_back(std::move(added));
        ticketing_add_on_end(lock_.get(), run_callback, callbacks_.back().get());
    }

    // Throws Error with TICKETING_NOT_HELD if the lock had ended before, and with TICKETING_UNCONFIRMED if no server
    // has answered. A second call has no effect.
    void release() {
        if (!lock_) return;
        std::string why = "the lease ended, or the lock was released before, perhaps by force";
        if (ticketing_left(lock_.get()) == 0) // The reason may name a refused secret, and the release frees it.
            why = std::string("the lock ended before its release: ") + ticketing_reason(lock_.get());
        ticketing_outcome outcome = ticketing_release(lock_.release());
        if (outcome == TICKETING_NOT_HELD) throw Error(outcome, why);
        if (outcome != TICKETING_RELEASED)
            throw Error(outcome, "the release is not confirmed; the lease ends the lock");
    }

    // Lets the lock stay until its lease ends, and stops extending a lead. Only release() still releases it.
    void leave_to_lease() {
        ticketing_outcome outcome = lock_ ? ticketing_leave_to_lease(lock_.get()) : TICKETING_NOT_HELD;
        if (outcome == TICKETING_NOT_HELD) throw Error(outcome, "the lock has ended");
        if (outcome != TICKETING_GRANTED) throw Error(outcome, "the exit has already asked for the release", true);
    }

  private:
    friend class Locks;

    struct Free {
        void operator()(ticketing_lock *lock) const noexcept { ticketing_free(lock); }
    };

    // Waits for the grant of a request.
    explicit Lock(ticketing_lock *request) : lock_(request) {
        ticketing_outcome outcome = ticketing_wait(request);
        if (outcome != TICKETING_GRANTED) {
            Seconds holder_left(ticketing_holder_left(request));
            throw Error(outcome, ticketing_reason(request), ticketing_misconfigured(request) != 0, holder_left);
        }
        token_ = ticketing_token(request);
    }

    static void run_callback(void *call) noexcept { (*static_cast<std::function<void()> *>(call))(); }

    std::unique_ptr<ticketing_lock, Free> lock_; // first, so that an assignment frees it before its callbacks
    std::vector<std::unique_ptr<std::function<void()>>> callbacks_;
    uint64_t token_ = 0;
    bool precedes_exit_ = !ticketing_detail::this_thread_exits(); // What a destructor makes is not static.
};

// A client. Its destructor is ticketing_close. A Lock may outlive it, and has then ended.
//
// An exit differs, because other threads may still work and files are yet to be flushed. A static Locks then ends
// its waits and tells its holders, but its locks stay held until the process has ended, or asks for them again.
// README.md lists the exceptions, such as a shared library.
class Locks {
  public:
    Locks() : Locks(ticketing_open()) {}
    explicit Locks(const ticketing_options &options) : Locks(ticketing_open_with(&options)) {}

    // Takes over a client, such as that of ticketing_open_memory().
    explicit Locks(ticketing *client) : client_(client) {
        if (!client) throw std::bad_alloc();
    }

    // For the functions of ticketing.h, such as ticketing_ask and ticketing_cancel.
    ticketing *get() const noexcept {
        // The first use comes after a static Locks is complete, so the exit is noticed before that one's destructor.
        bool *is_used = &client_.get_deleter().is_used;
        if (!__atomic_load_n(is_used, __ATOMIC_RELAXED) && !__atomic_exchange_n(is_used, true, __ATOMIC_RELAXED))
            ticketing_detail::watch_exit();
        return client_.get();
    }

    // Waits at most `wait` for a lock that ends by itself after `lease`. Throws Error if it is not granted.
    Lock lock(const std::string &key, Seconds wait, Seconds lease = default_lease) const {
        return Lock(ticketing_ask(get(), checked(key), wait.count(), lease.count()));
    }

    // Is lock() for work of any length: the deadline moves on until the release, but not beyond `limit`.
    Lock lead(const std::string &name, Seconds wait, Seconds lease = default_lease, Seconds limit = forever) const {
        return Lock(ticketing_lead_with_limit(get(), checked(name), wait.count(), lease.count(), limit.count()));
    }

    // Runs a scheduled job on one instance of many, and returns whether it ran here. An exception of the job counts as
    // its failure, and passes through after the pause and the release that ticketing_once describes. After an Error
    // with TICKETING_BUSY or TICKETING_UNKNOWN, perhaps no instance has run the job. TICKETING_NOT_HELD says that the
    // job ran, and lost the lead of no_overlap. A coroutine or a future that the job returns is not awaited.
    bool once(const std::string &name, const ticketing_once_options &options,
              const std::function<void(const ticketing_run &)> &job) const {
        Call call{job, nullptr};
        ticketing_once_result result = ticketing_once(get(), checked(name), &options, run_job, &call);
        switch (result.outcome) {
        case TICKETING_ONCE_RAN: return true;
        case TICKETING_ONCE_SKIPPED: return false;
        case TICKETING_ONCE_JOB_FAILED: std::rethrow_exception(call.failure);
        case TICKETING_ONCE_LEAD_LOST: throw Error(TICKETING_NOT_HELD, result.reason);
        case TICKETING_ONCE_UNKNOWN: throw Error(TICKETING_UNKNOWN, result.reason);
        case TICKETING_ONCE_INVALID: throw Error(TICKETING_INVALID, result.reason);
        default: throw Error(TICKETING_BUSY, result.reason, result.outcome == TICKETING_ONCE_MISCONFIGURED);
        }
    }

  private:
    struct Close {
        mutable bool is_used;
        bool precedes_exit; // What a destructor makes is not static.

        Close() noexcept : is_used(false), precedes_exit(!ticketing_detail::process_exits()) {}

        void operator()(ticketing *client) const noexcept {
            if (precedes_exit && ticketing_detail::process_exits())
                ticketing_close_at_exit(client);
            else
                ticketing_close(client);
        }
    };

    struct Call {
        const std::function<void(const ticketing_run &)> &job;
        std::exception_ptr failure;
    };

    // C would stop reading at a NUL, and lock another key.
    static const char *checked(const std::string &key) {
        if (key.find('\0') != std::string::npos) throw Error(TICKETING_INVALID, "a key must not contain a NUL byte");
        return key.c_str();
    }

    static int run_job(const ticketing_run *run, void *argument) {
        Call *call = static_cast<Call *>(argument);
        try {
            call->job(*run);
            return 0;
        } catch (...) {
            call->failure = std::current_exception();
            if (!call->failure) throw; // It is no exception of C++, but the unwinding after pthread_cancel.
            return 1;
        }
    }

    std::unique_ptr<ticketing, Close> client_;
};

} // namespace ticketing_locks

#endif
