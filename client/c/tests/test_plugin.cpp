// With -DPLUGIN this is a library with a static client. Without, it is a program that loads and unloads that library.
#include "../test.h"

#ifdef PLUGIN
#include "../ticketing.hpp"

static struct LateCheck {
    ticketing_lock *lock = nullptr;
    ~LateCheck() { CHECK(ticketing_release(lock) != TICKETING_RELEASED); } // An open client's thread would run on.
} late_check;

static ticketing_locks::Locks locks(ticketing_open_memory());

extern "C" void take_locks() {
    static ticketing_locks::Lock lead = locks.lead("a", ticketing_locks::forever);
    late_check.lock = ticketing_ask(locks.get(), "b", 0, 200);
}
#else
#include <dlfcn.h>

#include <string>

static void *plugin, *entry;

static void unload() {
    Dl_info found;
    CHECK(dladdr(entry, &found));
    CHECK(dlclose(plugin) == 0);
    CHECK(!dladdr(entry, &found));
}

// The second argument is "plain", "late" to unload during the exit, or "apart" to load into a namespace of its own.
int main(int, char **arguments) {
    const char *path = arguments[1];
    std::string how = arguments[2];
    plugin = how == "apart" ? dlmopen(LM_ID_NEWLM, path, RTLD_NOW) : dlopen(path, RTLD_NOW);
    CHECK(plugin);
    entry = dlsym(plugin, "take_locks");
    if (how == "late") atexit(unload);
    reinterpret_cast<void (*)()>(entry)();
    if (how != "late") unload();
}
#endif
