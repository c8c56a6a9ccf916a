//! The driver's inbox: a queue from many threads and tasks to the driver's thread, which drains it
//! in batches. A sender wakes the driver only if it sleeps, so that senders need no system call
//! under load. While the leader collects a group of commands, further commands do not wake it at
//! all.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use consensus::rt::transport::{self, PeerEvent};
use node::Input;
use tokio::sync::Notify;

/// The maximum number of queued messages. When the inbox is full, observations are dropped and
/// counted, messages of peers wait on their connections, and commands are refused as busy.
const CAPACITY: usize = 16_384;
/// Observations are accepted only up to this many queued messages. The rest is reserved for
/// commands and peers.
const CAPACITY_FOR_OBSERVATIONS: usize = 12_288;

/// A message for the driver.
#[derive(Debug)]
pub(crate) enum Message {
    Input(Input),
    /// An event of the transport.
    Peer(PeerEvent),
    /// The driver must end.
    Stop,
}

/// Why an input was not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum InboxError {
    Full,
    /// The driver has ended.
    Gone,
}

/// Whether a command wakes the sleeping driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Commands {
    /// A command wakes the driver, like every other message.
    #[default]
    Wake,
    /// A command stays queued until another kind of message arrives, or the driver's timeout
    /// expires.
    Wait,
}

/// Sends to the driver.
#[derive(Clone)]
pub(crate) struct Inbox(Arc<Shared>);

/// Receives messages, on the driver's thread. Dropping it closes the inbox.
pub(crate) struct Receiver(Arc<Shared>);

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    message_arrived: Condvar,
    space_freed: Notify,
}

#[derive(Default)]
struct Queue {
    messages: VecDeque<Message>,
    /// Whether the driver was woken to check the log's writer.
    is_woken: bool,
    /// Whether the driver is asleep, waiting for a message.
    is_driver_asleep: bool,
    commands: Commands,
    is_closed: bool,
}

impl Inbox {
    pub(crate) fn new() -> (Self, Receiver) {
        let shared = Arc::new(Shared::default());
        (Self(Arc::clone(&shared)), Receiver(shared))
    }

    /// Adds an input without waiting.
    pub(crate) fn offer(&self, input: Input) -> Result<(), InboxError> {
        let queue = self.0.lock();
        if queue.is_closed {
            return Err(InboxError::Gone);
        }
        let is_observation = matches!(input, Input::Observe(_));
        let capacity = if is_observation {
            CAPACITY_FOR_OBSERVATIONS
        } else {
            CAPACITY
        };
        if capacity <= queue.messages.len() {
            return Err(InboxError::Full);
        }
        self.0.push_and_wake(queue, Message::Input(input));
        Ok(())
    }

    /// Delivers the result of work that the driver has requested. Even a full inbox accepts it,
    /// since few such requests are open.
    pub(crate) fn deliver_result(&self, input: Input) {
        let queue = self.0.lock();
        if !queue.is_closed {
            self.0.push_and_wake(queue, Message::Input(input));
        }
    }

    /// Wakes the driver to check the log's writer.
    pub(crate) fn wake(&self) {
        let mut queue = self.0.lock();
        queue.is_woken = true;
        self.0.wake_receiver(queue);
    }

    /// Ends the driver after all earlier messages.
    pub(crate) fn stop(&self) {
        let queue = self.0.lock();
        self.0.push_and_wake(queue, Message::Stop); // May exceed the capacity by one.
    }
}

impl transport::Inbox for Inbox {
    fn deliver(&self, event: PeerEvent) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async move {
            loop {
                // Register for the notification before checking for space, so that none is missed.
                let space_freed = self.0.space_freed.notified();
                {
                    let queue = self.0.lock();
                    if queue.is_closed {
                        return; // The process is stopping.
                    }
                    if queue.messages.len() < CAPACITY {
                        return self.0.push_and_wake(queue, Message::Peer(event));
                    }
                }
                space_freed.await;
            }
        })
    }
}

impl Receiver {
    /// Waits for a message, a wake-up or the timeout. Returns at most `max_messages` messages.
    pub(crate) fn take(
        &self,
        timeout: Duration,
        commands: Commands,
        max_messages: usize,
    ) -> Vec<Message> {
        let mut queue = self.0.lock();
        if queue.messages.is_empty() && !queue.is_woken && !timeout.is_zero() {
            queue.is_driver_asleep = true;
            queue.commands = commands;
            let is_asleep = |queue: &mut Queue| queue.is_driver_asleep;
            let woken = self
                .0
                .message_arrived
                .wait_timeout_while(queue, timeout, is_asleep);
            queue = woken.unwrap_or_else(PoisonError::into_inner).0;
            queue.is_driver_asleep = false;
        }
        queue.is_woken = false;
        let was_full = queue.messages.len() >= CAPACITY;
        let count = max_messages.min(queue.messages.len());
        let taken = queue.messages.drain(..count).collect();
        drop(queue);
        if was_full {
            self.0.space_freed.notify_waiters();
        }
        taken
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.0.lock().is_closed = true;
        self.0.space_freed.notify_waiters();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Queue> {
        // The queue is consistent after every statement, so a panic elsewhere does no harm.
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push_and_wake(&self, mut queue: MutexGuard<'_, Queue>, message: Message) {
        let skips_wakeup = queue.commands == Commands::Wait
            && matches!(message, Message::Input(Input::Submit { .. }));
        queue.messages.push_back(message);
        if !skips_wakeup {
            self.wake_receiver(queue);
        }
    }

    fn wake_receiver(&self, mut queue: MutexGuard<'_, Queue>) {
        let was_asleep = std::mem::take(&mut queue.is_driver_asleep);
        drop(queue);
        if was_asleep {
            self.message_arrived.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use consensus::core::Ticket;
    use consensus::rt::transport::{Inbox as _, PeerInput};
    use futures_util::FutureExt;
    use log_format::ids::{CommandId, HostId};
    use projections::access::Caller;
    use projections::model::CommandBody;

    use super::*;

    fn event() -> PeerEvent {
        PeerEvent {
            from: HostId::new(2),
            input: PeerInput::Disconnected,
        }
    }

    #[test]
    fn messages_are_taken_in_order_up_to_the_limit() {
        let (inbox, receiver) = Inbox::new();
        inbox.offer(Input::Tick).unwrap();
        inbox.deliver(event()).now_or_never().unwrap();
        inbox.stop();
        let batch = receiver.take(Duration::MAX, Commands::Wake, 2);
        assert!(
            matches!(batch[..], [Message::Input(Input::Tick), Message::Peer(_)]),
            "{batch:?}"
        );
        assert!(matches!(
            receiver.take(Duration::MAX, Commands::Wake, 2)[..],
            [Message::Stop]
        ));
        inbox.wake();
        assert!(
            receiver.take(Duration::MAX, Commands::Wake, 2).is_empty(),
            "woken for something that is no message"
        );
        assert!(receiver.take(Duration::ZERO, Commands::Wake, 2).is_empty());
    }

    #[test]
    fn a_full_inbox_refuses_inputs_and_delays_peers() {
        let (inbox, receiver) = Inbox::new();
        for _ in 0..CAPACITY {
            inbox.offer(Input::Tick).unwrap();
        }
        assert_eq!(inbox.offer(Input::Tick), Err(InboxError::Full));
        let mut peer = inbox.deliver(event());
        assert!(peer.as_mut().now_or_never().is_none());
        assert_eq!(receiver.take(Duration::MAX, Commands::Wake, 1).len(), 1);
        assert!(peer.now_or_never().is_some());
        let messages = receiver.take(Duration::MAX, Commands::Wake, CAPACITY);
        assert!(matches!(messages.last(), Some(Message::Peer(_))));
    }

    #[test]
    fn a_sleeping_driver_is_woken() {
        let (inbox, receiver) = Inbox::new();
        let driver = std::thread::spawn(move || {
            receiver
                .take(Duration::from_secs(60), Commands::Wake, 1)
                .len()
        });
        inbox.offer(Input::Tick).unwrap();
        assert_eq!(driver.join().unwrap(), 1);
    }

    #[test]
    fn a_command_wakes_the_driver_unless_it_gathers() {
        for commands in [Commands::Wake, Commands::Wait] {
            let (inbox, receiver) = Inbox::new();
            let mut queue = inbox.0.lock();
            queue.is_driver_asleep = true;
            queue.commands = commands;
            drop(queue);
            let ticket = Ticket::new(1);
            let id = CommandId::new([1; 16]);
            inbox
                .offer(Input::Submit {
                    ticket,
                    id,
                    by: Caller::SYSTEM,
                    body: CommandBody::ExpireBlocks,
                })
                .unwrap();
            assert_eq!(inbox.0.lock().is_driver_asleep, commands == Commands::Wait);
            inbox.deliver(event()).now_or_never().unwrap();
            assert!(!inbox.0.lock().is_driver_asleep);
            assert_eq!(receiver.take(Duration::MAX, commands, 3).len(), 2);
        }
    }

    #[test]
    fn peers_do_not_wait_for_a_driver_that_has_ended() {
        let (inbox, receiver) = Inbox::new();
        for _ in 0..CAPACITY {
            inbox.offer(Input::Tick).unwrap();
        }
        let mut peer = inbox.deliver(event());
        assert!(peer.as_mut().now_or_never().is_none());
        drop(receiver);
        assert!(peer.now_or_never().is_some());
        assert_eq!(inbox.offer(Input::Tick), Err(InboxError::Gone));
    }
}
