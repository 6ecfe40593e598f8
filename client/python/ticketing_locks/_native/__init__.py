"""The client's side of the protocol. docs/internals/protocol.md says what it must do.

These modules decide. They have no socket, clock or thread: the time and the bytes are parameters.

    wire        what the bytes mean
    handshake   the proofs of the secret
    connection  a node's address, and one connection to it
    dial        one attempt to reach a node, over all addresses of its name
    router      which node gets the requests
    warned      which warnings have been given
    outage      the warning that calls wait while no node serves
    requests    an acquire, an extension and a release
    broker      the retries and withdrawals of acquires
    releases    the retries of releases and recalls
    notes       the releases at close, which an exit sends
    attempts    what "not held" means after a release was repeated
    hold, lead  one claim, from its acquire to its release
    round_lead  the lead of a round of once(), and its mark

These read settings and wait.

    settings, secrets, files, tls   what the variables say
    network     the sockets; it never blocks
    randomness  where owners come from
    threads     the means of waiting
    waiters     the order in which threads are woken
    task_batch  the writes and wake-ups that the tasks of a loop share
    stepper     one step of an engine: it reads, lets the broker decide, and writes
    engine      waits in threads; it has the theory of operation
    loop        waits in an event loop
    loop_watch  the warning that an event loop is blocked under a lead
    exit        tells the engines that the process is about to end
    transport   an engine for the threads and all leads, and one for the locks of each loop
"""
