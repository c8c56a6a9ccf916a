//! Options that the requests to create and to change a thing have in common.

/// Declares a struct of options, and requests that have its members after their own. A request
/// gives them with `options()`, and is made from them with `From`.
///
/// The members are copied into each request because `#[serde(flatten)]` makes refusals worse: they
/// would neither list the known members nor point at the wrong one.
macro_rules! with_options {
    (
        $(#[$about:meta])* pub struct $options:ident $members:tt
        $($(#[$about_request:meta])* pub struct $request:ident $own:tt)+
    ) => {
        $(#[$about])*
        pub struct $options $members

        $(with_options!(@request $(#[$about_request])* $request $own $options $members);)+
    };
    (
        @request $(#[$about:meta])* $request:ident { $($own:tt)* }
        $options:ident { $($(#[$about_member:meta])* pub $member:ident: $kind:ty,)+ }
    ) => {
        $(#[$about])*
        pub struct $request {
            $($own)*
            $($(#[$about_member])* pub $member: $kind,)+
        }

        impl $request {
            pub fn options(&self) -> $options {
                $options {
                    $($member: Clone::clone(&self.$member),)+
                }
            }
        }

        impl From<$options> for $request {
            fn from(options: $options) -> Self {
                Self {
                    $($member: options.$member,)+
                    ..Self::default()
                }
            }
        }
    };
}
