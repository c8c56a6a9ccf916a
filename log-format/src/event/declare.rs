//! The macros that turn the rows of `table.rs` into types and functions.

/// A family with large, rare events is boxed, so that the many attacks stay small.
macro_rules! held {
    ($events:ident) => { $events };
    ($events:ident, $holder:ident) => { $holder<$events> };
}

/// An event is shown by the name of its type, unless its row says `as "Name"`: released names stay.
macro_rules! shown_name {
    ($payload:ident) => {
        stringify!($payload)
    };
    ($payload:ident, $shown:literal) => {
        $shown
    };
}

macro_rules! group {
    (none) => {
        None
    };
    ($group:ident) => {
        Some(Group::$group)
    };
}

macro_rules! audit {
    (none) => { None };
    ($action:literal, [$($kind:literal $(in $field:literal)?),*], $owner:ident) => {
        Some(AuditSpec {
            action: $action,
            targets: &[$( TargetField { kind: $kind, field: field_of_target!($kind $(, $field)?) } ),*],
            owner: Owner::$owner,
        })
    };
}

/// A target is in the field that has the name of its kind, unless the row says `in "field"`.
macro_rules! field_of_target {
    ($kind:literal) => {
        $kind
    };
    ($kind:literal, $field:literal) => {
        $field
    };
}

macro_rules! add_subjects {
    ($event:ident, $out:ident, [$($($field:ident).+),*]) => {{
        $( $event.$($field).+.add_subjects($out); )*
    }};
    ($event:ident, $out:ident, $function:ident) => { subjects::$function($event, $out) };
}

macro_rules! events {
    ($(
        $(#[$about_family:meta])*
        $family:ident($events:ident) $(in $holder:ident)? {
            $(
                $(#[$about:meta])*
                $code:literal $variant:ident($payload:ident) $(as $shown:literal)? {
                    schema: $schema:literal,
                    class: $class:ident,
                    $( level: $level:literal, )?
                    group: $group:tt,
                    action: $action:tt,
                    $( targets: $targets:tt, owner: $owner:ident, )?
                    subjects: $subjects:tt,
                    readers: $readers:ident $(($readers_field:ident))?,
                    $( shown_to_customer: $is_shown:literal, )?
                    backup: $backup:ident $(($backup_reason:expr))?,
                    undo: $undo:ident $(($undo_reason:expr))?,
                }
            )+
        }
    )+) => {
        /// An event of the log.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Event {
            $( $(#[$about_family])* $family(held!($events $(, $holder)?)), )+
            /// An event whose payload was erased; only its kind is left. It is read from old
            /// chapters and never written by a host.
            Erased(Kind),
        }

        $(
            $(#[$about_family])*
            #[derive(Debug, Clone, PartialEq, Eq)]
            pub enum $events {
                $( $(#[$about])* $variant($payload), )+
            }

            impl $events {
                /// The event's kind.
                pub const fn kind(&self) -> Kind {
                    match self { $( Self::$variant(_) => Kind::$payload, )+ }
                }

                fn add_subjects<'a>(&'a self, _out: &mut Vec<EventSubject<'a>>) {
                    match self { $( Self::$variant(_event) => add_subjects!(_event, _out, $subjects), )+ }
                }

                fn readers(&self) -> Readers<'_> {
                    match self {
                        $( Self::$variant(_event) => Readers::$readers $((&_event.$readers_field))?, )+
                    }
                }

                fn encode(&self) -> Result<Vec<u8>, CodecError> {
                    match self { $( Self::$variant(event) => codec::pack(Kind::$payload, event), )+ }
                }

                fn encode_rewritten(&self, rewrite: Rewrite<'_>) -> Result<Vec<u8>, CodecError> {
                    match self {
                        $( Self::$variant(event) => codec::pack(Kind::$payload, &Rewriting::new(event, rewrite)), )+
                    }
                }
            }

            impl ListFields for $events {
                fn list_fields(&self, out: &mut Fields) {
                    match self { $( Self::$variant(event) => event.list_fields(out), )+ }
                }
            }

            $(
                impl From<$payload> for $events {
                    fn from(event: $payload) -> Self {
                        Self::$variant(event)
                    }
                }
            )+
        )+

        /// The type of an event; on disk it is a number.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($( $(#[$about])* $payload, )+)+
        }

        impl Kind {
            /// Every kind, in order of its code.
            pub const ALL: [Self; [$($($code,)+)+].len()] = [$($( Self::$payload, )+)+];

            /// The number on disk; the high byte is the family.
            pub const fn code(self) -> u16 {
                match self { $($( Self::$payload => $code, )+)+ }
            }

            /// Reads the number on disk.
            pub const fn from_code(code: u16) -> Option<Self> {
                match code { $($( $code => Some(Self::$payload), )+)+ _ => None }
            }

            /// The name that people see in dumps, the audit trail and the API.
            pub const fn name(self) -> &'static str {
                match self { $($( Self::$payload => shown_name!($payload $(, $shown)?), )+)+ }
            }

            /// The newest schema of this kind, which is the one that is written.
            pub const fn schema(self) -> u16 {
                match self { $($( Self::$payload => $schema, )+)+ }
            }

            /// How long events of this kind are kept.
            pub const fn class(self) -> Class {
                match self { $($( Self::$payload => Class::$class, )+)+ }
            }

            /// The level that a cluster needs before any event of this kind is written.
            pub const fn level(self) -> Level {
                match self { $($( Self::$payload => Level::new(0 $(+ $level)?), )+)+ }
            }

            /// The filter of the console that finds events of this kind.
            pub const fn group(self) -> Option<Group> {
                match self { $($( Self::$payload => group!($group), )+)+ }
            }

            /// How events of this kind are audited; `None` for observations and bookkeeping.
            pub const fn audit(self) -> Option<AuditSpec> {
                match self { $($( Self::$payload => audit!($action $(, $targets, $owner)?), )+)+ }
            }

            /// Whether a customer may see the events of this kind that name only itself.
            pub const fn is_shown_to_customer(self) -> bool {
                match self { $($( Self::$payload => false $(| $is_shown)?, )+)+ }
            }

            /// What a backup of the cluster's state keeps of this kind.
            pub const fn backup(self) -> BackupRule {
                match self { $($( Self::$payload => BackupRule::$backup $(($backup_reason))?, )+)+ }
            }

            /// How the undo of a removal treats this kind.
            pub const fn undo(self) -> Undo {
                match self { $($( Self::$payload => Undo::$undo $(($undo_reason))?, )+)+ }
            }

            /// Decodes a payload of the newest schema.
            pub(crate) fn decode(self, payload: &[u8]) -> Result<Event, CodecError> {
                match self {
                    $($( Self::$payload => codec::unpack::<$payload>(self, payload).map(Event::from), )+)+
                }
            }
        }

        impl Event {
            /// The event's kind.
            pub fn kind(&self) -> Kind {
                match self {
                    $( Self::$family(event) => event.kind(), )+
                    Self::Erased(kind) => *kind,
                }
            }

            /// The event's fields without secrets, in the order of its text. An erased event has
            /// none.
            pub fn fields(&self) -> Vec<Field> {
                let mut fields = Fields(Vec::new());
                match self {
                    $( Self::$family(event) => event.list_fields(&mut fields), )+
                    Self::Erased(_) => {}
                }
                fields.0
            }

            /// What the event is about, the main subject first. A subject may appear several times.
            pub fn subjects(&self) -> Vec<EventSubject<'_>> {
                let mut subjects = Vec::new();
                match self {
                    $( Self::$family(event) => event.add_subjects(&mut subjects), )+
                    Self::Erased(_) => {}
                }
                subjects
            }

            /// Which of the provider's users see the event.
            pub fn readers(&self) -> Readers<'_> {
                match self {
                    $( Self::$family(event) => event.readers(), )+
                    Self::Erased(_) => Readers::System,
                }
            }

            /// Encodes the payload in its newest schema; an erased event has none.
            pub(crate) fn encode(&self) -> Result<Vec<u8>, CodecError> {
                match self {
                    $( Self::$family(event) => event.encode(), )+
                    Self::Erased(_) => Ok(Vec::new()),
                }
            }

            /// Encodes the payload with its texts rewritten.
            pub(crate) fn encode_rewritten(&self, rewrite: Rewrite<'_>) -> Result<Vec<u8>, CodecError> {
                match self {
                    $( Self::$family(event) => event.encode_rewritten(rewrite), )+
                    Self::Erased(_) => Ok(Vec::new()),
                }
            }
        }

        $($(
            impl From<$payload> for Event {
                fn from(event: $payload) -> Self {
                    Self::$family($events::$variant(event).into())
                }
            }
        )+)+
    };
}

pub(super) use {add_subjects, audit, events, field_of_target, group, held, shown_name};
