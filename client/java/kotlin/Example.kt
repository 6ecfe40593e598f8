import kotlin.time.Duration.Companion.milliseconds
import kotlin.time.Duration.Companion.seconds
import kotlin.time.toJavaDuration
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.future.await
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeoutOrNull
import ticketing.Locks

private val wait = 10.seconds.toJavaDuration()
private val lease = 30.seconds.toJavaDuration()

/** Three seats, five buyers in coroutines. The lock makes them take turns. */
fun main(): Unit = Locks().use { locks ->
    locks.lead("box-office", Locks.FOREVER, lease).use { lead -> println("leading with token ${lead.token()}") }

    runBlocking {
        // A coroutine that is cancelled leaves the queue.
        locks.acquire("seats", wait, lease).use {
            check(withTimeoutOrNull(100.milliseconds) { locks.acquireAsync("seats", wait, lease).await() } == null)
        }

        var free = 3
        val buyers = List(5) {
            async {
                val lock = locks.acquireAsync("seats", wait, lease).await()
                try {
                    (free > 0).also { available -> if (available) free-- }
                } finally {
                    lock.releaseAsync().await()
                }
            }
        }
        println("${buyers.awaitAll().count { it }} seats sold")
    }
}
