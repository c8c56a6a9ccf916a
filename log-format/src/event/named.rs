//! Enums whose variants have names in API, console and command line.

/// Declares such an enum with each variant and its name in one row.
macro_rules! named {
    (
        $(#[$about:meta])*
        pub enum $type:ident {
            $( $(#[$about_variant:meta])* $variant:ident = $name:literal, )+
        }
    ) => {
        $(#[$about])*
        pub enum $type { $( $(#[$about_variant])* $variant, )+ }

        impl $type {
            /// Every variant, in order.
            pub const ALL: [Self; [$($name),+].len()] = [$( Self::$variant, )+];

            /// The name in API, console and command line.
            pub const fn name(self) -> &'static str {
                match self { $( Self::$variant => $name, )+ }
            }

            /// The inverse of [`Self::name`].
            pub fn from_name(name: &str) -> Option<Self> {
                match name { $( $name => Some(Self::$variant), )+ _ => None }
            }
        }

        $crate::event::fields::shown_by_name!($type);
    };
}

pub(super) use named;
